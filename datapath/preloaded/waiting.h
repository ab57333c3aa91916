// Writes of a disk's process that wait for space.
#ifndef DATAPATH_WAIT_FOR_SPACE_WAITING_H_
#define DATAPATH_WAIT_FOR_SPACE_WAITING_H_

// Whether a write that failed with this errno must wait and be repeated.
bool IsOutOfSpace(int error);

// Record the begin and the end of a wait. While any write waits, the process has a file open whose name other
// processes know (library.ts), and syslog gets a message.
void BeginWait(int descriptor);
void EndWait();

// Records a write that the process itself repeats after a second. It counts as waiting for a while.
void NoteRefusal(int descriptor);

// Starts the thread that calls RemindOfWrites, unless it runs. Returns false if the host cannot start more
// threads.
bool EnsureReminder();

// Starts a thread of the library. Returns false if the host cannot start more threads.
bool StartThread(void* (*work)(void*));

// Sleeps for the time between two tries.
void PauseBetweenTries();

// Called between two tries while any write waits, and never after EndWait. Defined in native-io.cc.
void RemindOfWrites();

// Makes a process that uses native I/O release the locks of its disk as the last step of a normal exit.
void ReleaseLocksAtExit();

#endif  // DATAPATH_WAIT_FOR_SPACE_WAITING_H_
