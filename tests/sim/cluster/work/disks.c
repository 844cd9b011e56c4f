/*
 * Faults of disks, and damage to files.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/work/fault.h"
#include "tests/sim/cluster/work/faults.h"

#define PRESSURE_MESSAGES 50u
#define PRESSURE_BYTES 50000
#define FULL_PATIENCE_NS (6 * SECONDS) /* a request may wait for space that is being freed */

/* ---- delays and errors ---- */

/* It concerns one program or both.  A later fault of the same disk takes its place. */
static void
disturb_disk(struct fault *f, struct disk_faults faults, const char *detail)
{
	bool both = f->lasts || dice_percent(&f->dice, 50);

	announce(f, text_of("%s %s", both ? "js and raft" : role_name(f->program->role), detail));
	f->server->had_disk_fault |= faults.failing != 0;
	f->server->had_failed_reads |= (faults.failing & FAIL_READS) != 0;
	for (struct program *p = f->server->programs; p < f->server->programs + PROGRAMS_EACH; p++)
		if (both || p == f->program)
			*disk_faults_of(p) = faults;
	hold(f);
	for (struct program *p = f->server->programs; p < f->server->programs + PROGRAMS_EACH; p++)
		if (both || p == f->program)
			*disk_faults_of(p) = (struct disk_faults){ .hung = false };
}

void
slow_disk(struct fault *f)
{
	int64_t delay = dice_scale(&f->dice, 10 * MS, 600 * MS);

	disturb_disk(f, (struct disk_faults){ .delay_ns = delay },
	    text_of("by %" PRId64 " ms", delay / MS));
}

void
hang_disk(struct fault *f)
{
	disturb_disk(f, (struct disk_faults){ .hung = true }, "");
}

static void
fail_disk(struct fault *f, unsigned failing)
{
	struct disk_faults faults = { .failing = failing,
	    .only = dice_percent(&f->dice, 50) ? BLOCK_FILE : 0 };

	faults.percent = f->lasts || dice_percent(&f->dice, 50) ?
	    100 : (unsigned)dice_scale(&f->dice, 5, 60);
	disturb_disk(f, faults, text_of("%u%% of %s", faults.percent,
	    faults.only != 0 ? "blocks" : "all"));
}

void
fail_reads(struct fault *f)
{
	fail_disk(f, FAIL_READS);
}

void
fail_writes(struct fault *f)
{
	fail_disk(f, FAIL_WRITES);
}

void
fail_syncs(struct fault *f)
{
	fail_disk(f, FAIL_SYNCS);
}

/* ---- a full disk ---- */

static bool
is_only_full(int64_t since)
{
	EACH_TROUBLE(t)
		if ((t->harms & (LOSES_REPLIES | TAKES_SPACE)) == LOSES_REPLIES && t->healed_at >= since)
			return (false);
	return (true);
}

static bool
is_served(struct request *rq)
{
	const struct reply *r = request_next(rq, FULL_PATIENCE_NS);

	JUDGE_UNLESS(!is_only_full(rq->sent_at), RULE_FULL, rq->topic, r == NULL,
	    "only the disk is full, and #%u, sent at %.6f, has no reply", rq->number, seconds_of(rq->sent_at));
	return (succeeded(r));
}

/* The usual clients seldom write enough to need more space than a server has set aside. */
static void
press(const struct fault *f, struct stream *s)
{
	struct client *c = operator_of(f, s->account);
	struct str payload = str_of(text_of("~%.*d", PRESSURE_BYTES, 0));

	for (unsigned i = 0; i < PRESSURE_MESSAGES && is_served(client_send(c, s->name, stream_subject(s, 0), "", payload)); i++)
		continue;
	(void)is_served(api_send(c, s, "STREAM.INFO", ""));
	(void)is_served(api_send(c, s, "STREAM.DELETE", ""));
}

/* Something else takes all but so much of it. */
static void
exhaust(struct fault *f, int64_t *resource, int64_t left, const char *unit)
{
	struct stream *ballast = NULL;
	int64_t taken;

	if (cluster.servers == 1 && dice_percent(&f->dice, 50)) {
		ballast = stream_add(&(struct stream){ .name = text_of("BALLAST%u", f->number), .kind = AD_HOC,
		    .account = FIRST_CLIENT_ACCOUNT, .replicas = 1, .retention = "limits", .is_private = true });
		ballast = succeeded(stream_configure(operator_of(f, ballast->account), ballast, "CREATE")) ? ballast : NULL;
	}
	taken = MAX(0, *resource - left);
	*resource -= taken;
	f->server->had_disk_fault = true;
	announce(f, text_of("with %" PRId64 " %s free", *resource, unit));
	if (ballast != NULL)
		press(f, ballast);
	hold(f);
	*resource += taken;
}

void
fill_disk(struct fault *f)
{
	exhaust(f, &machine_of(f->server)->free_bytes, dice_scale(&f->dice, 1 << 10, 4 << 20), "bytes");
}

void
use_up_inodes(struct fault *f)
{
	exhaust(f, &machine_of(f->server)->free_inodes, dice_scale(&f->dice, 1, 4) - 1, "inodes");
}

/* ---- damage ---- */

/* natsd finds a damaged block when it reads it.  The state file beside it names its stream, unless it is encrypted. */
static void
damage_messages(struct fault *f, enum damage how)
{
	const char *path = volume_damage(&f->server->programs[JS], ".blk", how, &f->dice);
	struct trouble latent = { .servers = 1u << f->server->index, .is_latent = true,
		.harms = INTERRUPTS | CAUSES_ERRORS | LOSES_REPLIES | DAMAGES_DATA };
	unsigned named = 0;

	if (path == NULL)
		return;
	EACH_STREAM(s)
		if (volume_state_has(path, json_of("'name':'%s'", s->name))) {
			latent.scope = s->history.scope;
			announce_trouble(f, latent, text_of("may have hit %s", s->name));
			named++;
		}
	if (named == 0)
		announce_trouble(f, latent, "may have hit any stream");
}

void
flip_bit(struct fault *f)
{
	f->server->had_disk_fault = true;
	damage_messages(f, DAMAGE_BIT);
}

static bool
end_for_damage(struct fault *f)
{
	if (!claim(f))
		return (false);
	if (dice_percent(&f->dice, 50))
		server_stop(f->server);
	else
		server_kill(f->server);
	f->server->had_disk_fault = true;
	return (true);
}

void
damage_block(struct fault *f)
{
	if (!end_for_damage(f))
		return;
	damage_messages(f, dice_below(&f->dice, DAMAGES));
	start_again(f);
}

static void
damage_what_a_start_reads(struct fault *f, unsigned program, const char *suffix)
{
	if (!end_for_damage(f))
		return;
	(void)volume_damage(&f->server->programs[program], suffix, dice_below(&f->dice, DAMAGES), &f->dice);
	start_again(f);
}

void
damage_state(struct fault *f)
{
	damage_what_a_start_reads(f, JS, "/state");
}

void
damage_log(struct fault *f)
{
	damage_what_a_start_reads(f, RAFT, ".jnl");
}

void
wipe_disk(struct fault *f)
{
	if (!claim(f))
		return;
	server_kill(f->server);
	volume_wipe(f->server);
	start_again(f);
}
