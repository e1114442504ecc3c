import { readFileSync } from "node:fs";
import { LEVEL_NEWEST, latin1 } from "../../../core/base/index.ts";
import { type Reply, RestoredLibraries } from "../../../core/execution/commands/index.ts";
import { LuaRuntimes } from "../../../core/execution/scripting/index.ts";
import { escapeUnprintable } from "../../../remote/types.ts";
import { textOf } from "../store/replies.ts";

const WASM_FOLDER = new URL("../../../../wasm/", import.meta.url);

export const newLua = (): LuaRuntimes => new LuaRuntimes((file) => readFileSync(new URL(file, WASM_FOLDER)), latin1);

/** The text of an error of core, on one line and without a full stop. */
export const refusalText = (reply: Reply): string =>
  escapeUnprintable(reply.type === "error" ? reply.text : reply.type).replace(/\.$/, "");

/** Compiles scripts and loads function libraries as a node does. Each method returns why a node would refuse the code. */
export class CodeCheck {
  readonly #lua = newLua().at(LEVEL_NEWEST);
  readonly #libraries = new RestoredLibraries();
  readonly #accepted: Set<string> = new Set();

  script(text: Uint8Array): string | undefined {
    const result = this.#lua.compile(text);
    return "type" in result ? `sherd refuses the script: ${refusalText(result)}` : undefined;
  }

  /** The library must also fit to the earlier ones, unless it `replaces` them. It may be the same as one of them. */
  function(code: Uint8Array, replaces = false): string | undefined {
    if (this.#accepted.has(textOf(code))) return undefined;
    const { result } = this.#lua.loadLibrary(code, () => {});
    const libraries = replaces ? new RestoredLibraries() : this.#libraries;
    const refusal =
      "type" in result ? result : (libraries.whyImageTooLarge(result.library) ?? libraries.add(result.library));
    if (refusal !== undefined) return `sherd refuses the function library: ${refusalText(refusal)}`;
    if (!replaces) this.#accepted.add(textOf(code));
    return undefined;
  }
}
