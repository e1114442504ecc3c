import type { WorkMeter } from "../admission/index.ts";
import { type ErrorReply, err, type Reply } from "../commands/index.ts";
import { type Image, type LuaHost, LuaInstance, type Stopped } from "./instance.ts";
import { IMAGES_BYTES_MAX, INSTANCE_KEPT_BYTES_MAX, type LuaBuild } from "./limits.ts";
import { replyOf } from "./reply-parser.ts";
import { type Shebang, shebangOf } from "./shebang.ts";

/** Sources up to this size are looked up by their text, which avoids hashing. Longer ones are looked up by SHA-1. */
const COMPARED_TEXT_BYTES_MAX = 16 * 1024;

/** Handles the calls of a running script. */
export type Commands = Omit<LuaHost, "progress">;

export interface Compiled {
  readonly sha: string;
  readonly shebang: Shebang;
  readonly image: Image;
  /** The source as a latin1 string, or undefined if the source is too long to be looked up by text. */
  readonly text: string | undefined;
}

const stopped = (instructionsMax: number): Readonly<Record<Stopped, ErrorReply>> => ({
  budget: err(
    `the script was ended after ${instructionsMax} instructions, and nothing was done. Do its work in several calls.`,
  ),
  depth: err("the script was ended because its calls are nested too deeply, and nothing was done."),
  memory: err(
    "the script was ended because it needs too much memory, and nothing was done. Do its work in several calls.",
  ),
});

/**
 * One build of Lua. Scripts run one at a time, to completion. Compiled scripts are cached, which does not affect
 * results, because the same source compiles to the same image everywhere.
 */
export class LuaRuntime {
  readonly #readModule: (file: string) => Uint8Array;
  readonly #build: LuaBuild;
  #module: WebAssembly.Module | undefined;
  readonly #latin1: (bytes: Uint8Array) => string;
  readonly instructionsMax: number;
  /** The error replies for aborted scripts, by reason. */
  readonly stopped: Readonly<Record<Stopped, ErrorReply>>;
  /** The handler for the calls of the running script. */
  #host: Commands | undefined;
  /** The meter of the node that is compiling or running a script. */
  #meter: WorkMeter | undefined;
  readonly #imports: LuaHost = {
    call: (request, resp) => (this.#host as Commands).call(request, resp),
    allowed: (request) => (this.#host as Commands).allowed(request),
    log: (level, text) => (this.#host as Commands).log(level, text),
    progress: () => this.#meter?.step(),
  };
  #instance: LuaInstance | undefined;
  /** The cache of compiled scripts, with the least recently used one first. */
  readonly #bySha: Map<string, Compiled> = new Map();
  readonly #byText: Map<string, Compiled> = new Map();
  /** The total size of the cached images. */
  imageBytes = 0;

  constructor(readModule: (file: string) => Uint8Array, latin1: (bytes: Uint8Array) => string, build: LuaBuild) {
    this.#readModule = readModule;
    this.#latin1 = latin1;
    this.#build = build;
    this.instructionsMax = build.instructionsMax;
    this.stopped = stopped(build.instructionsMax);
  }

  get instance(): LuaInstance {
    this.#module ??= new WebAssembly.Module(this.#readModule(this.#build.file));
    this.#instance ??= new LuaInstance(this.#module, this.#imports, this.#build.memoryBytesMax);
    return this.#instance;
  }

  /** Returns the compiled script if it is in the cache. */
  cached(sha: string): Compiled | undefined {
    const compiled = this.#bySha.get(sha);
    if (compiled !== undefined) this.#used(compiled);
    return compiled;
  }

  /** Returns the compiled script, or the error that Redis returns for this source. */
  compile(text: Uint8Array, meter?: WorkMeter): Compiled | Reply {
    const short = text.length <= COMPARED_TEXT_BYTES_MAX ? this.#latin1(text) : undefined;
    const same = short === undefined ? undefined : this.#byText.get(short);
    if (same !== undefined) {
      this.#used(same);
      return same;
    }
    const { instance } = this;
    this.#meter = meter;
    const sha = instance.sha1(text);
    const cached = this.cached(sha);
    if (cached !== undefined) return cached;
    const shebang = shebangOf(text, this.#latin1);
    if ("type" in shebang) return shebang;
    const result = instance.compile(text, shebang.length, this.instructionsMax);
    this.#dropIfLarge();
    if (typeof result === "string") return this.stopped[result];
    if (!("image" in result)) return replyOf(result);
    const compiled = { sha, shebang, image: result.image, text: short };
    this.#remember(compiled);
    return compiled;
  }

  /** Returns the reply as RESP, which is valid until the next run. Exceptions from `host.call` propagate. */
  run(
    { image }: Compiled,
    keys: readonly Uint8Array[],
    args: readonly Uint8Array[],
    seed: number,
    budget: number,
    host: Commands,
    meter?: WorkMeter,
  ): Uint8Array | Stopped {
    this.#host = host;
    this.#meter = meter;
    try {
      return this.instance.run(image, keys, args, seed, budget);
    } finally {
      this.#dropIfLarge();
    }
  }

  #dropIfLarge(): void {
    if ((this.#instance as LuaInstance).touchedBytes > INSTANCE_KEPT_BYTES_MAX) this.#instance = undefined;
  }

  #used(compiled: Compiled): void {
    // The LRU order is not maintained while the cache is less than half full.
    if (this.imageBytes < IMAGES_BYTES_MAX / 2) return;
    this.#bySha.delete(compiled.sha);
    this.#bySha.set(compiled.sha, compiled);
  }

  #remember(compiled: Compiled): void {
    this.#bySha.set(compiled.sha, compiled);
    if (compiled.text !== undefined) this.#byText.set(compiled.text, compiled);
    this.imageBytes += compiled.image.length;
    for (const oldest of this.#bySha.values()) {
      if (this.imageBytes <= IMAGES_BYTES_MAX) return;
      this.#bySha.delete(oldest.sha);
      if (oldest.text !== undefined) this.#byText.delete(oldest.text);
      this.imageBytes -= oldest.image.length;
    }
  }
}
