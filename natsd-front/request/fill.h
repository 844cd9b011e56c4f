/*
 * fill - what the services of service.c do with the options of a request.
 *
 * fill_* - into the options of a page.  0; -1: refused, call->params.error says why; or call->silent:
 *	there is no answer.
 * order_* - done to a connection.  NULL; else why not.
 * user_info - who asks, and what they may.  0; -1: no memory.
 */
#ifndef FRONT_REQUEST_FILL_H
#define FRONT_REQUEST_FILL_H

struct buf;
struct conn;
struct page_call;
struct request;
struct request_options;

typedef int request_fill(struct page_call *, const struct request *, const struct request_options *);
request_fill fill_raftz;
request_fill fill_connz, fill_subsz, fill_accountz, fill_routez, fill_jsz, fill_healthz, fill_ipqueuesz,
    fill_gatewayz, fill_leafz, fill_profilez, fill_subscribers, fill_nsubs;
/* For the account that the subject names; for that of who asks. */
request_fill fill_account, fill_account_connz, fill_account_subsz, fill_account_jsz,
    fill_account_leafz, fill_account_statz, fill_own_connz, fill_own_statz;

typedef const char *request_order(struct request *, const struct request_options *);
request_order order_kick, order_lame, order_trace, order_evict, order_reload;

int user_info(struct buf *out, const struct conn *);

#endif
