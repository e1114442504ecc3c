import { STRING_BYTES_MAX } from "../../../core/base/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import { describeBytes } from "../../../remote/types.ts";
import { CodeCheck } from "../extras/lua.ts";
import { UserCheck } from "../extras/users.ts";
import { type IndexArgs, whyIndexRefused } from "../indexes/index-definition.ts";
import type { KeyName } from "../record.ts";
import type { Store } from "../store/store.ts";
import { whyItemTooLarge } from "../types/sizes.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { hasStreamCounters } from "../values/stream-steps.ts";
import { bytesOfItem, type Chunk } from "../values/value.ts";
import { InvalidLine } from "./json-bytes.ts";

/**
 * Finds the lines of a well-formed export that the target would refuse. The methods throw InvalidLine. Only a transfer
 * to a store has these checks: a backup must not count as corrupt because of a value that its source has.
 */
export interface LineChecks {
  /** Returns undefined for a key that will not be stored. */
  value(name: KeyName, type: ValueType): ValueChecks | undefined;
  code(kind: "script" | "function", text: Uint8Array): void;
  index(args: IndexArgs): void;
  user(line: string): void;
}

export interface ValueChecks {
  /** Takes the items of one line, and the number of zeros before them. */
  add(items: Chunk, zeros: number): void;
  end(): void;
}

function refuse(problem: string | undefined): void {
  if (problem !== undefined) throw new InvalidLine(problem);
}

/** Another server has its own limits, its own Lua and its own ACL rules, so only its values are checked. */
export function lineChecksFor(store: Store, skipsUnsupportedIndexes = false): LineChecks {
  const isSherd = store.topology.kind === "sherd";
  const [code, users, hasCounters] = [new CodeCheck(), new UserCheck(), hasStreamCounters(store.topology.version)];
  return {
    code: (kind, text) => refuse(isSherd ? code[kind](text) : undefined),
    index(args) {
      const reason = isSherd && !skipsUnsupportedIndexes ? whyIndexRefused(args) : undefined;
      refuse(reason && `sherd refuses the index ${describeBytes(args[0])}: ${reason}`);
    },
    user: (line) => refuse(isSherd ? users.whyRefused(line) : undefined),
    value(_name, type) {
      const { lineForm, checkItems } = TRANSFER_TYPES[type];
      const check = checkItems?.({ hasCounters });
      let bytes = 0;
      return {
        add(items, zeros) {
          bytes += zeros;
          for (const item of items) {
            if (lineForm === "bytes") bytes += bytesOfItem(item);
            refuse((isSherd ? whyItemTooLarge(item) : undefined) ?? check?.add(item));
          }
          if (isSherd && type === "string" && bytes > STRING_BYTES_MAX)
            refuse(`the string is longer than ${STRING_BYTES_MAX} bytes`);
        },
        end: () => refuse(check?.end?.()),
      };
    },
  };
}
