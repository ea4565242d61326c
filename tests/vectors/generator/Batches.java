// SPDX-License-Identifier: Apache-2.0
// Record batches of every codec and kind as Kafka builds them, each with what Kafka reads back from it.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.IntSupplier;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.message.KRaftVersionRecord;
import org.apache.kafka.common.message.LeaderChangeMessage;
import org.apache.kafka.common.message.SnapshotFooterRecord;
import org.apache.kafka.common.message.SnapshotHeaderRecord;
import org.apache.kafka.common.message.VotersRecord;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.CompressionType;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.EndTransactionMarker;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.MemoryRecordsBuilder;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;

class Batches {
    private record Producer(long id, int epoch, int sequence, boolean transactional) {}

    private static final Producer NO_PRODUCER = new Producer(-1, -1, -1, false);
    private static final long TIME = 1700000000000L;
    private static final int HEX_VALUE_BYTES_MAX = 1000; // a larger value is given by its size and checksum
    private static final Header[][] HEADERS = {
        {}, {new RecordHeader("h1", bytes("v")), new RecordHeader("", null)}, {new RecordHeader("тема", new byte[] {0, 1, -1})}};

    private final Random random = new Random(1);
    private final List<JsonNode> lines = new ArrayList<>();

    static List<JsonNode> all() {
        Batches batches = new Batches();
        for (CompressionType codec : CompressionType.values())
            batches.addData(codec);
        batches.addControl();
        batches.addCompacted();
        return batches.lines;
    }

    // The value of the fields of type `records` in the vectors of messages.
    static byte[] forMessages() {
        MemoryRecordsBuilder batch = builder(CompressionType.NONE, TimestampType.CREATE_TIME, 7, 9, new Producer(42, 3, 5, false));
        batch.append(TIME + 1, bytes("k"), bytes("v1"));
        batch.append(TIME + 2, null, bytes("v2"));
        return Utils.toArray(batch.build().buffer());
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static ByteBuffer buffer() {
        return ByteBuffer.allocate(1024); // a builder replaces it when it is full
    }

    private static MemoryRecordsBuilder builder(CompressionType codec, TimestampType time, long offset, int leaderEpoch, Producer producer) {
        return MemoryRecords.builder(buffer(), RecordBatch.MAGIC_VALUE_V2, Compression.of(codec).build(), time, offset, TIME + 99999,
                                     producer.id, (short) producer.epoch, producer.sequence, producer.transactional, false, leaderEpoch);
    }

    private void addData(CompressionType codec) {
        TimestampType create = TimestampType.CREATE_TIME;
        IntSupplier small = () -> random.nextInt(60);
        Producer wrapping = new Producer(4000, 2, Integer.MAX_VALUE - 7, false); // its sequence wraps within the batch
        Producer extreme = new Producer(Long.MAX_VALUE, Short.MAX_VALUE, 0, true);
        add(codec.name + " create-time one record", fill(builder(codec, create, 0, -1, NO_PRODUCER), 1, () -> 10));
        add(codec.name + " create-time 30 records", fill(builder(codec, create, 1000, 3, NO_PRODUCER), 30, small));
        add(codec.name + " log-append-time", fill(builder(codec, TimestampType.LOG_APPEND_TIME, 5, 3, NO_PRODUCER), 8, small));
        add(codec.name + " idempotent", fill(builder(codec, create, 77, 3, wrapping), 20, small));
        add(codec.name + " transactional", fill(builder(codec, create, 1L << 40, 9, extreme), 5, small));
        add(codec.name + " large values", fill(builder(codec, create, 9, 0, NO_PRODUCER), 3, () -> 9000));
        add(codec.name + " empty values", fill(builder(codec, create, 9, 0, NO_PRODUCER), 100, () -> 0));
    }

    // Some records have a null or empty key, no value, or a timestamp before that of the first.
    private MemoryRecords fill(MemoryRecordsBuilder batch, int count, IntSupplier valueBytes) {
        for (int i = 0; i < count; i++) {
            byte[] key = i % 5 == 0 ? null : bytes(i % 5 == 1 ? "" : "key-" + i);
            byte[] value = i % 7 == 6 ? null : text(valueBytes.getAsInt());
            batch.append(i % 4 == 3 ? TIME - i : TIME + 10 * i, key, value, HEADERS[i % HEADERS.length]);
        }
        return batch.build();
    }

    // It has few different letters, so that it compresses.
    private byte[] text(int length) {
        String letters = "abcdefghijklmno ";
        byte[] text = new byte[length];
        for (int i = 0; i < length; i++)
            text[i] = (byte) letters.charAt(random.nextInt(letters.length()));
        return text;
    }

    private void addControl() {
        for (ControlRecordType end : List.of(ControlRecordType.COMMIT, ControlRecordType.ABORT))
            add("marker " + end, MemoryRecords.withEndTransactionMarker(44, TIME, 5, 4000, (short) 3, new EndTransactionMarker(end, 11)));
        LeaderChangeMessage change = new LeaderChangeMessage().setLeaderId(3).setVoters(voterIds(1, 3)).setGrantingVoters(voterIds(3));
        add("leader change", MemoryRecords.withLeaderChangeMessage(0, TIME, 5, buffer(), change));
        add("snapshot header", MemoryRecords.withSnapshotHeaderRecord(0, TIME, 5, buffer(), new SnapshotHeaderRecord().setLastContainedLogTimestamp(TIME)));
        add("snapshot footer", MemoryRecords.withSnapshotFooterRecord(9, TIME, 5, buffer(), new SnapshotFooterRecord()));
        add("kraft version", MemoryRecords.withKRaftVersionRecord(1, TIME, 5, buffer(), new KRaftVersionRecord().setKRaftVersion((short) 1)));
        add("voters", MemoryRecords.withVotersRecord(2, TIME, 5, buffer(), new VotersRecord().setVoters(List.of(voter(1), voter(2), voter(3)))));
    }

    private static List<LeaderChangeMessage.Voter> voterIds(Integer... ids) {
        return List.of(ids).stream().map(id -> new LeaderChangeMessage.Voter().setVoterId(id)).toList();
    }

    private static VotersRecord.Voter voter(int id) {
        VotersRecord.Voter voter = new VotersRecord.Voter().setVoterId(id).setVoterDirectoryId(new Uuid(id, 7 * id));
        voter.endpoints().add(new VotersRecord.Endpoint().setName("CONTROLLER").setHost("controller-" + id + ".example").setPort(9090 + id));
        voter.kRaftVersionFeature().setMaxSupportedVersion((short) 1);
        return voter;
    }

    private void addCompacted() {
        MemoryRecordsBuilder batch = builder(CompressionType.NONE, TimestampType.CREATE_TIME, 10, 4, new Producer(4000, 1, 0, true));
        batch.appendWithOffset(10, TIME, bytes("a"), bytes("1"));
        batch.appendWithOffset(14, TIME + 5, bytes("b"), bytes("2"));
        batch.appendWithOffset(29, TIME + 2, bytes("c"), null);
        add("gaps as left by compaction", batch.build());
    }

    private void add(String what, MemoryRecords records) {
        ObjectNode line = Json.object().put("what", what);
        ArrayNode batches = line.putArray("batches");
        for (RecordBatch batch : records.batches())
            batches.add(describe(batch));
        lines.add(line.put("hex", Json.hex(records.buffer())));
    }

    private static JsonNode describe(RecordBatch batch) {
        ObjectNode row = Json.object().put("base_offset", batch.baseOffset()).put("last_offset", batch.lastOffset())
            .put("size", batch.sizeInBytes()).put("magic", batch.magic()).put("crc", batch.checksum()).put("codec", batch.compressionType().name)
            .put("timestamp_type", batch.timestampType().name).put("max_timestamp", batch.maxTimestamp())
            .put("leader_epoch", batch.partitionLeaderEpoch()).put("producer_id", batch.producerId()).put("producer_epoch", batch.producerEpoch())
            .put("base_sequence", batch.baseSequence()).put("last_sequence", batch.lastSequence())
            .put("transactional", batch.isTransactional()).put("control", batch.isControlBatch());
        ArrayNode records = row.putArray("records");
        for (Record record : batch)
            records.add(describe(record, batch.isControlBatch()));
        return row;
    }

    private static JsonNode describe(Record record, boolean isControl) {
        ObjectNode row = Json.object().put("offset", record.offset()).put("timestamp", record.timestamp()).put("sequence", record.sequence());
        row.put("key", Json.hex(record.key()));
        if (record.valueSize() > HEX_VALUE_BYTES_MAX)
            row.put("value_size", record.valueSize()).put("value_crc32c", Hashes.crc32c(Utils.toArray(record.value())));
        else
            row.put("value", Json.hex(record.value()));
        if (isControl)
            row.put("control_type", ControlRecordType.parse(record.key()).name());
        ArrayNode headers = row.putArray("headers");
        for (Header header : record.headers())
            headers.addObject().put("key", header.key()).put("value", Json.hex(header.value()));
        return row;
    }
}
