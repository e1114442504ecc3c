import {
  CONNECTION_OUTPUT_BYTES_MAX,
  ENTRY_COST_MAX,
  FORWARDS_INFLIGHT_MAX,
  INPUT_ITERATION_BYTES_MAX,
  LEADER_WAIT_MS,
  PARTIAL_COMMAND_CHECK_MS,
  PARTIAL_COMMAND_GROWTH_BYTES_MIN,
  REQUEST_LIMITS,
  REQUEST_MS_MAX,
  WAITING_BYTES_MAX,
  WAITING_REQUESTS_MAX,
} from "../../base/index.ts";
import { INLINE_BYTES_MAX } from "../../execution/resp/index.ts";
import { CONNECTIONS_MAX } from "../admin/index.ts";
import { INFLIGHT_PER_CONNECTION_MAX, INFLIGHT_PER_NODE_MAX } from "./command-intake.ts";
import { WAIT_MS_MAX } from "./handlers/index.ts";
import { CONNECTION_OUTPUT_BYTES_PAUSE } from "./requests/index.ts";
import { BACKLOG_BYTES_MAX, MONITOR_OUTPUT_BYTES_MAX } from "./state/index.ts";
import { TRANSACTION_LOCAL_COMMANDS_MAX } from "./transactions/index.ts";

/** The limits that clients can reach, under their names in INFO. docs/use/limits.md explains them. */
export const infoLimits: Readonly<Record<string, number>> = {
  limit_connections: CONNECTIONS_MAX,
  limit_key_bytes: REQUEST_LIMITS.keyBytesMax,
  limit_value_bytes: REQUEST_LIMITS.argumentBytesMax,
  limit_command_arguments: REQUEST_LIMITS.argumentsMax,
  limit_command_bytes: REQUEST_LIMITS.commandBytesMax,
  limit_entry_weight_bytes: ENTRY_COST_MAX,
  limit_inline_bytes: INLINE_BYTES_MAX,
  limit_input_backlog_bytes: BACKLOG_BYTES_MAX,
  limit_input_bytes_per_turn: INPUT_ITERATION_BYTES_MAX,
  limit_unfinished_progress_bytes: PARTIAL_COMMAND_GROWTH_BYTES_MIN,
  limit_unfinished_progress_ms: PARTIAL_COMMAND_CHECK_MS,
  limit_open_commands_per_connection: INFLIGHT_PER_CONNECTION_MAX,
  limit_open_commands: INFLIGHT_PER_NODE_MAX,
  limit_unread_reply_bytes: CONNECTION_OUTPUT_BYTES_PAUSE,
  limit_held_reply_bytes: CONNECTION_OUTPUT_BYTES_MAX,
  limit_monitor_output_bytes: MONITOR_OUTPUT_BYTES_MAX,
  limit_transaction_commands: REQUEST_LIMITS.transactionCommandsMax,
  limit_transaction_bytes: REQUEST_LIMITS.transactionBytesMax,
  limit_transaction_node_answers: TRANSACTION_LOCAL_COMMANDS_MAX,
  limit_watched_keys: REQUEST_LIMITS.watchedKeysMax,
  limit_waiting_requests: WAITING_REQUESTS_MAX,
  limit_waiting_bytes: WAITING_BYTES_MAX,
  limit_forwarded_requests: FORWARDS_INFLIGHT_MAX,
  limit_request_ms: REQUEST_MS_MAX,
  limit_leaderless_ms: LEADER_WAIT_MS,
  limit_wait_ms: WAIT_MS_MAX,
};
