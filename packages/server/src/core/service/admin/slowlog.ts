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
  wrongForm,
} from "../../execution/commands/index.ts";
import type { SlowCommands } from "../statistics/index.ts";
import type { AdminSources } from "./sources.ts";

const COUNT_DEFAULT = 10;

function get([given, ...rest]: readonly Uint8Array[], { log }: SlowCommands): Reply {
  if (rest.length > 0) return wrongForm("SLOWLOG", "get");
  const text = given === undefined ? String(COUNT_DEFAULT) : latin1(given);
  const count = /^-?\d{1,10}$/.test(text) ? Number(text) : -2;
  if (count < -1) return err("count should be greater than or equal to -1");
  return array(
    log
      .latest(count === -1 ? log.length : count)
      .map(({ id, atSeconds, durationUs, args: shown, address, name }) =>
        array([
          integer(id),
          integer(atSeconds),
          integer(durationUs),
          array(shown.map(bulk)),
          bulkText(address),
          bulkText(name),
        ]),
      ),
  );
}

export const slowlogHandlers = ({ slow }: AdminSources): NodeHandlers<unknown> => ({
  "slowlog|get": (args) => get(args, slow),
  "slowlog|len": () => integer(slow.log.length),
  "slowlog|reset"() {
    slow.log.reset();
    return OK;
  },
});
