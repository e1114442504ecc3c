import { latin1 } from "../../base/index.ts";
import {
  array,
  bulk,
  bulkText,
  err,
  integer,
  type NodeHandlers,
  OK,
  type Reply,
  word,
  wrongForm,
} from "../../execution/commands/index.ts";
import type { CommandLog } from "../statistics/index.ts";
import type { AdminSources } from "./sources.ts";

const COUNT_DEFAULT = 10;
const UNKNOWN_LOG = err("type should be one of the following: slow, large-request, large-reply");

function get(log: CommandLog, given: Uint8Array | undefined): Reply {
  const text = given === undefined ? String(COUNT_DEFAULT) : latin1(given);
  const count = /^-?\d{1,10}$/.test(text) ? Number(text) : -2;
  if (count < -1) return err("count should be greater than or equal to -1");
  return array(
    log
      .latest(count === -1 ? log.length : count)
      .map(({ id, atSeconds, value, args: shown, address, name }) =>
        array([
          integer(id),
          integer(atSeconds),
          integer(value),
          array(shown.map(bulk)),
          bulkText(address),
          bulkText(name),
        ]),
      ),
  );
}

function reset(log: CommandLog): Reply {
  log.reset();
  return OK;
}

/** Returns the handlers of COMMANDLOG, and those of SLOWLOG, which is the older name for one of its logs. */
export function commandLogHandlers({ slow }: AdminSources): NodeHandlers<unknown> {
  const logs = new Map([
    ["slow", slow.log],
    ["large-request", slow.largeRequests],
    ["large-reply", slow.largeReplies],
  ]);
  const withLog = (type: Uint8Array | undefined, run: (log: CommandLog) => Reply): Reply => {
    const log = logs.get(word(type as Uint8Array));
    return log === undefined ? UNKNOWN_LOG : run(log);
  };
  return {
    "commandlog|get": ([count, type]) => withLog(type, (log) => get(log, count)),
    "commandlog|len": ([type]) => withLog(type, ({ length }) => integer(length)),
    "commandlog|reset": ([type]) => withLog(type, reset),
    "slowlog|get": ([count, ...rest]) => (rest.length > 0 ? wrongForm("SLOWLOG", "get") : get(slow.log, count)),
    "slowlog|len": () => integer(slow.log.length),
    "slowlog|reset": () => reset(slow.log),
  };
}
