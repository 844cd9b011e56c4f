/* store_priv - shared by the files of the store. */
#ifndef RAFT_LOG_STORE_PRIV_H
#define RAFT_LOG_STORE_PRIV_H

#include "natsd-raft/log/log_reserve.h"
#include "natsd-raft/log/store.h"

#define STORE_VERSION 1u
#define PIECE_HEAD 5u

enum { RECORD_IMAGE = 16, RECORD_IMAGE_END, RECORD_DELETE, RECORD_STARTED, RECORD_SUSPENDED, RECORD_TAKEOVER };
enum { PIECE_FIRST = 1, PIECE_LAST = 2 };
enum { IMAGE_IN_MEMORY = 1 };

/* Cuts records into pieces that fit the journal, and queues those for which it has no room yet. */
struct spool {
	struct journal *journal;
	struct journal_writer *writer;
	STAILQ_HEAD(, piece) waiting;
	uint64_t written, staged; /* positions: bytes since the start */
	uint64_t submitted[JOURNAL_STAGES]; /* the position behind each ticket */
};

void spool_free(struct spool *);
uint64_t spool_write(struct spool *, uint16_t type, uint64_t owner, uint32_t *serial, struct str);
void spool_submit(struct spool *, bool quietly); /* quietly: it is light, and journal_run_here follows */
bool spool_is_light(struct spool *); /* one small commit is all that there is to sync */
uint64_t spool_synced(struct spool *);

struct raft_store {
	struct raft_host *host;
	struct raft_store_options options;
	struct log_reserve reserve;
	struct spool spool;
	struct id_table by_key;
	TAILQ_HEAD(, stored_group) groups; /* the oldest image first */
	bool suspending;
	uint64_t key_id;       /* of the records that are written now; 0: no key is configured */
	uint64_t wiped_key_id; /* The replayed suspension says that the files hold no other key; 0: unknown. */
	int64_t review_at; /* of the journal's size */
	uint64_t reviewed; /* the position then */

	struct {
		uint64_t number;
		uint64_t start, end;  /* positions of its images */
		uint64_t image_bytes;
		uint64_t releases; /* the last commit before it */
		bool complete;
	} generation;
};

/* store.c */
struct stored_group *store_group_new(struct raft_store *, struct str name);
void store_group_free(struct stored_group *); /* one that is not listed; NULL is fine */
void store_list(struct stored_group *);
void store_drop(struct stored_group *); /* a listed one; NULL is fine */

/* replay.c: opens the journal.  *suspended: its last record is that of an orderly restart. */
struct journal *store_replay(struct raft_store *, struct disk *, bool *suspended, struct err *);

#endif
