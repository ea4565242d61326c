// SPDX-License-Identifier: Apache-2.0
// The modes of new files and directories. The umask narrows them further.
#ifndef KRAFT_STORAGE_FILE_MODES_H
#define KRAFT_STORAGE_FILE_MODES_H

// A file holds records, and a directory's entries name topics. Under the usual umask every account on the
// machine could read them, whatever the ACLs say. So only the owner and the group have access. The group is
// how an operator admits another account: a setgid directory or Kubernetes' fsGroup chooses it.
#define MODE_OF_FILE 0640
#define MODE_OF_DIRECTORY 0750
// Of the directories above a log directory, which hold nothing else. Root may create them, and then give only
// the log directory to the server's account, which must still get there.
#define MODE_OF_PARENT 0755

#endif
