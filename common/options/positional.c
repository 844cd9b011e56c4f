#include "config.h"

#include "common/options/positional.h"

const char *
positional_rows(enum role role)
{
	if (role == ROLE_JS)
		return ("$server_name debug max_payload max_pending jetstream js_strict js_max_memory "
		    "js_max_store $js_domain $js_key $js_prev_key $js_cipher js_max_ack_pending "
		    "js_max_request_batch js_max_ha_assets js_default_max_consumers "
		    "js_duplicate_window js_max_batch_inflight_per_stream "
		    "js_max_batch_inflight_total js_max_batch_size js_max_batch_timeout "
		    "js_request_queue_limit js_info_queue_limit js_max_buffered_msgs "
		    "js_max_buffered_size $store_dir js_sync_interval js_cluster_size js_extends "
		    "js_replaces $js_unique_tag js_max_catchup js_meta_compact "
		    "js_meta_compact_size $cluster_name js_ack_fc_v2 js_api_reply_v2 "
		    "js_raft_delete_range js_snapshot_sources processors log_min ring_bytes "
		    "js_threads js_parallel_work js_slice_steps raft_compact_count "
		    "raft_compact_size raft_compact_age subject_cache write_cache write_cache_age "
		    "events");
	if (role == ROLE_RAFT)
		return ("$server_name debug $js_key $js_prev_key $js_cipher js_cluster_size log_min "
		    "ring_bytes");
	if (role == ROLE_KEEPER)
		return ("$system_account $allowed_algorithms $trusted_keys $operators resolver "
		    "$resolver_cert resolver_allow_delete resolver_hard_delete $tls_keys "
		    "ocsp_save_interval");
	if (role == ROLE_LOOKUP)
		return ("$resolver_ca $resolver_cert");
	return ("");
}
