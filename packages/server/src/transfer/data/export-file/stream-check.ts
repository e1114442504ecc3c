import { EMPTY_BYTES, LEVEL_NEWEST } from "../../../core/base/index.ts";
import {
  type CommandSpec,
  commandByName,
  type Reply,
  StreamDryRun,
  shardCommandOf,
  unknownSubcommand,
  validateCommand,
} from "../../../core/execution/commands/index.ts";
import { refusalText } from "../extras/lua.ts";
import { bytesOf, type Command, textOf } from "../store/replies.ts";
import type { ItemCheck } from "../types/transfer-type.ts";
import { StepTranslator } from "../values/stream-steps.ts";
import type { Item } from "../values/value.ts";
import { quoted } from "./json-bytes.ts";

/** The id of `xadd *` depends on the target's clock during the import, which is assumed to be at most this far ahead. */
const GENERATED_ID_MARGIN_MS = 86_400_000;
/** An error quotes this many bytes of this many words of a step. */
const [QUOTED_BYTES, QUOTED_WORDS] = [40, 5];

/** Passes the commands that the steps of one stream become to the checks of a node. */
export class StreamCheck implements ItemCheck {
  readonly #stream = new StreamDryRun(Date.now() + GENERATED_ID_MARGIN_MS);
  readonly #translator: StepTranslator;
  #steps = 0;

  constructor(hasCounters: boolean) {
    this.#translator = new StepTranslator(hasCounters);
  }

  add(step: Item): string | undefined {
    this.#steps += 1;
    const { last } = this.#translator;
    const deferred = last.length;
    // The commands that run last are also tried at once, so that the error names the line of their step.
    const refusal = this.#run([...this.#translator.commandsOf(step), ...last.slice(deferred)]);
    if (refusal === undefined) return undefined;
    const words = step.slice(0, QUOTED_WORDS).map((word) => textOf(word.subarray(0, QUOTED_BYTES)));
    return `step ${this.#steps} of the stream, ${quoted(words.join(" "))}, is refused: ${refusalText(refusal)}`;
  }

  end(): string | undefined {
    const refusal = this.#run(this.#translator.last);
    return refusal && `"entriesread" of the stream is refused: ${refusalText(refusal)}`;
  }

  #run(commands: readonly Command[]): Reply | undefined {
    for (const command of commands) {
      const [name, ...args] = command.map(bytesOf) as [Uint8Array, ...Uint8Array[]];
      const named = commandByName(name) as CommandSpec;
      const spec = shardCommandOf(named, args);
      if (spec.subcommands !== undefined) return unknownSubcommand(named.name, args[0] as Uint8Array);
      args.splice(spec === named ? 0 : 1, 0, EMPTY_BYTES);
      const slot = validateCommand(spec, args, undefined, LEVEL_NEWEST);
      const refusal = typeof slot === "number" ? this.#stream.run(named.name, args) : slot;
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }
}
