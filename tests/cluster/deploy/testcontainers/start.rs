// SPDX-License-Identifier: Apache-2.0
// Starts the image with Testcontainers for Rust, prints its address, and stops it when standard input ends.
use testcontainers_modules::kafka::apache::{Kafka, KAFKA_PORT};
use testcontainers_modules::testcontainers::bollard::models::{HostConfig, PortBinding};
use testcontainers_modules::testcontainers::{runners::SyncRunner, ImageExt};

fn publish_on_loopback(host: &mut HostConfig) {
    let binding = PortBinding { host_ip: Some("127.0.0.1".into()), host_port: None };
    host.publish_all_ports = Some(false);
    host.port_bindings = Some([(KAFKA_PORT.to_string(), Some(vec![binding]))].into());
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let request = Kafka::default().with_name("kraft").with_tag("0.8.0");
    let request = request.with_host_config_modifier(publish_on_loopback);
    let kafka = request.start()?;
    let servers = format!("{}:{}", kafka.get_host()?, kafka.get_host_port_ipv4(KAFKA_PORT)?);
    println!("servers {servers}");
    std::io::read_to_string(std::io::stdin())?;
    Ok(())
}
