import { assert } from "../../base/index.ts";
import type { WorkMeter } from "../admission/index.ts";
import { type ErrorReply, err, type Libraries, type Library, type Reply } from "../commands/index.ts";
import { type Image, type LuaHost, LuaInstance, type StopReason } from "./instance.ts";
import { LibraryImages } from "./library-images.ts";
import { libraryHeaderOf, registeredFunctions } from "./library-source.ts";
import {
  FORMER_IMAGES_BYTES_MAX,
  IMAGES_BYTES_MAX,
  INSTANCE_KEPT_BYTES_MAX,
  LIBRARY_IMAGE_BYTES_MAX,
  LIBRARY_INSTRUCTIONS_SHARE,
  type LuaBuild,
} from "./limits.ts";
import { parseScriptReply } from "./reply-parser.ts";
import { type Shebang, shebangOf } from "./shebang.ts";

/** Sources up to this size are looked up by their text, which avoids hashing. Longer ones are looked up by SHA-1. */
const COMPARED_TEXT_BYTES_MAX = 16 * 1024;

/** Handles the calls of a running script. */
export type CallHandler = Omit<LuaHost, "progress">;

/** A script or function that is ready to run. */
export interface Program {
  readonly image: Image;
  /** Selects the function if the image is that of a library. */
  readonly index?: number;
}

export interface CompiledScript extends Program {
  readonly sha: string;
  readonly shebang: Shebang;
  /** The source as a latin1 string, or undefined if the source is too long to be looked up by text. */
  readonly text: string | undefined;
}

/** The outcome of running a library's top level, and the instructions that it has taken. */
export interface LoadedLibrary {
  readonly result: { readonly library: Library; readonly image: Image } | Reply;
  readonly instructions: number;
}

const LIBRARY_STOP_ERRORS: Readonly<Record<StopReason, ErrorReply>> = {
  budget: err("Error registering functions: ERR FUNCTION LOAD timeout"),
  depth: err("Error registering functions: the library's calls are nested too deeply"),
  memory: err(
    `Error registering functions: the library needs more than ${LIBRARY_IMAGE_BYTES_MAX} bytes of Lua's memory. Split it into several libraries.`,
  ),
};

function cannotCall(): never {
  assert(false, "the top level of a library has no way to call commands");
}

const stopErrorsFor = (instructionsMax: number): Readonly<Record<StopReason, ErrorReply>> => ({
  budget: err(
    `the script was ended after ${instructionsMax} instructions, and nothing was done. Do its work in several calls.`,
  ),
  depth: err("the script was ended because its calls are nested too deeply, and nothing was done."),
  memory: err(
    "the script was ended because it needs too much memory, and nothing was done. Do its work in several calls.",
  ),
});

/**
 * Compiles and runs scripts in one build of Lua. Scripts run one at a time, to completion. Compiled scripts are cached,
 * which does not affect results, because the same source compiles to the same memory image everywhere.
 */
export class LuaRuntime {
  readonly #readModule: (file: string) => Uint8Array;
  readonly #build: LuaBuild;
  #module: WebAssembly.Module | undefined;
  readonly #latin1: (bytes: Uint8Array) => string;
  readonly instructionsMax: number;
  /** The error replies for aborted scripts, by reason. */
  readonly stopErrors: Readonly<Record<StopReason, ErrorReply>>;
  /** The handler for the calls of the running script. */
  #host: CallHandler | undefined;
  /** The meter of the node that is compiling or running a script. */
  #meter: WorkMeter | undefined;
  readonly #imports: LuaHost = {
    call: (request, resp) => (this.#host as CallHandler).call(request, resp),
    allowed: (request) => (this.#host as CallHandler).allowed(request),
    log: (logLevel, text) => (this.#host as CallHandler).log(logLevel, text),
    progress: () => this.#meter?.step(),
  };
  #instance: LuaInstance | undefined;
  /** The cache of compiled scripts, with the least recently used one first. */
  readonly #bySha: Map<string, CompiledScript> = new Map();
  readonly #byText: Map<string, CompiledScript> = new Map();
  readonly #libraryImages: LibraryImages = new LibraryImages();
  /** The total size of the cached images of scripts. */
  imageBytes = 0;

  constructor(readModule: (file: string) => Uint8Array, latin1: (bytes: Uint8Array) => string, build: LuaBuild) {
    this.#readModule = readModule;
    this.#latin1 = latin1;
    this.#build = build;
    this.instructionsMax = build.instructionsMax;
    this.stopErrors = stopErrorsFor(build.instructionsMax);
  }

  get instance(): LuaInstance {
    this.#module ??= new WebAssembly.Module(this.#readModule(this.#build.file));
    this.#instance ??= new LuaInstance(this.#module, this.#imports, this.#build.memoryBytesMax);
    return this.#instance;
  }

  /** Returns the compiled script if it is in the cache. */
  cached(sha: string): CompiledScript | undefined {
    const compiled = this.#bySha.get(sha);
    if (compiled === undefined) return undefined;
    this.#markRecentlyUsed(compiled);
    return compiled;
  }

  /** Compiles a library and runs its top level. This does not use the cache. */
  loadLibrary(code: Uint8Array, log: CallHandler["log"], meter?: WorkMeter): LoadedLibrary {
    const header = libraryHeaderOf(code);
    if ("type" in header) return { result: header, instructions: 0 };
    if (code.length > LIBRARY_IMAGE_BYTES_MAX) return { result: LIBRARY_STOP_ERRORS.memory, instructions: 0 };
    const { instance } = this;
    this.#meter = meter;
    this.#host = { call: cannotCall, allowed: cannotCall, log };
    const sha = instance.sha1(code);
    const budget = Math.floor(this.instructionsMax * LIBRARY_INSTRUCTIONS_SHARE);
    const loaded = instance.loadLibrary(code, header.length, budget, LIBRARY_IMAGE_BYTES_MAX);
    const instructions = budget - instance.budget;
    this.#dropIfLarge();
    if (typeof loaded === "string") return { result: LIBRARY_STOP_ERRORS[loaded], instructions };
    if (!("image" in loaded)) return { result: parseScriptReply(loaded), instructions };
    const functions = registeredFunctions(parseScriptReply(loaded.registered));
    if ("type" in functions) return { result: functions, instructions };
    const { image } = loaded;
    const library = { name: header.name, code: code.slice(), sha, imageBytes: image.length, functions };
    return { result: { library, image }, instructions };
  }

  /**
   * Returns the memory image of a library that FUNCTION LOAD has accepted, possibly on another node. If the image is
   * not cached, the library is loaded again, without its log lines. The cache has room for all of `libraries`, and for
   * earlier versions that lagging replicas still call.
   */
  imageOf({ sha, code }: Library, libraries: Pick<Libraries, "imageBytes">, meter?: WorkMeter): Image {
    const cached = this.#libraryImages.get(sha);
    if (cached !== undefined) return cached;
    const { result } = this.loadLibrary(code, () => undefined, meter);
    assert("image" in result, "a library loads in the same way on every node");
    this.#libraryImages.add(sha, result.image, libraries.imageBytes + FORMER_IMAGES_BYTES_MAX);
    return result.image;
  }

  /** Returns the compiled script, or the error that Redis returns for this source. */
  compile(text: Uint8Array, meter?: WorkMeter): CompiledScript | Reply {
    const comparableText = text.length <= COMPARED_TEXT_BYTES_MAX ? this.#latin1(text) : undefined;
    const cachedByText = comparableText === undefined ? undefined : this.#byText.get(comparableText);
    if (cachedByText !== undefined) {
      this.#markRecentlyUsed(cachedByText);
      return cachedByText;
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
    if (typeof result === "string") return this.stopErrors[result];
    if (!("image" in result)) return parseScriptReply(result);
    const compiled = { sha, shebang, image: result.image, text: comparableText };
    this.#addToCache(compiled);
    return compiled;
  }

  /** Returns the reply as RESP, which is valid until the next run. Exceptions from `host.call` propagate. */
  run(
    { image, index }: Program,
    keys: readonly Uint8Array[],
    args: readonly Uint8Array[],
    seed: number,
    budget: number,
    host: CallHandler,
    meter?: WorkMeter,
  ): Uint8Array | StopReason {
    this.#host = host;
    this.#meter = meter;
    try {
      return this.instance.run(image, keys, args, seed, budget, index);
    } finally {
      this.#dropIfLarge();
    }
  }

  discardInstance(): void {
    this.#instance = undefined;
    // A new instance reports progress while it starts. Simulated nodes share a runtime, so the meter may be another node's.
    this.#meter = undefined;
  }

  /** Dropping the instance returns its memory to the system. */
  #dropIfLarge(): void {
    if ((this.#instance as LuaInstance).touchedBytes > INSTANCE_KEPT_BYTES_MAX) this.discardInstance();
  }

  #markRecentlyUsed(compiled: CompiledScript): void {
    // The LRU order is not maintained while the cache is less than half full.
    if (this.imageBytes < IMAGES_BYTES_MAX / 2) return;
    this.#bySha.delete(compiled.sha);
    this.#bySha.set(compiled.sha, compiled);
  }

  #addToCache(compiled: CompiledScript): void {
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
