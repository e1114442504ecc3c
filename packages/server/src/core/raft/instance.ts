import { assert, InvariantViolation, utf8 } from "../base/index.ts";
import type { RaftCoreOptions, RaftImports } from "./types.ts";

/** The exports of `packages/raft-core/src/lib.rs`. Pointers are byte offsets into `memory`. */
interface Exports {
  readonly memory: WebAssembly.Memory;
  configure(
    electionTicks: number,
    heartbeatTicks: number,
    messageBytesMax: number,
    inflightMessagesMax: number,
    uncommittedBytesMax: number,
    committedBytesMax: number,
    nodeBytesMax: number,
  ): void;
  input(length: number): number;
  exec(length: number): number;
  progress(group: number): number;
  output(): number;
  used(): number;
}

const LOG_LEVELS = ["panic", "error", "warn"] as const;

/** Small outputs share a buffer of this size, because allocating one for each would cost more than the call itself. */
const SHARED_BUFFER_BYTES = 64 * 1024;
/** An output above this size gets its own buffer. */
const SHARED_OUTPUT_BYTES_MAX = 8 * 1024;

/** The output of the last call is the range [from, to) of `bytes`. That range is never written again. */
export interface CoreOutput {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly from: number;
  readonly to: number;
}

/**
 * One instance of the WebAssembly module. Each output is copied out immediately, because the next call overwrites it
 * and memory growth detaches it.
 */
export class CoreInstance {
  readonly #exports: Exports;
  /** The message of the panic that caused a trap. The trap itself only says "unreachable". */
  #panic: string | undefined;
  #dead = false;
  /** A view of the whole WebAssembly memory. Growth detaches the view, which makes its length 0. */
  #memory = new Uint8Array(0);
  readonly #output = { bytes: new Uint8Array(0), view: new DataView(new ArrayBuffer(0)), from: 0, to: 0 };

  constructor(module: WebAssembly.Module, options: RaftCoreOptions, imports: RaftImports) {
    const host = {
      random: (): number => imports.random() >>> 0,
      log: (level: number, at: number, length: number): void => {
        const text = utf8(new Uint8Array(this.#exports.memory.buffer, at >>> 0, length >>> 0).slice());
        const name = LOG_LEVELS[level];
        assert(name !== undefined, "the Raft core logs at a known level");
        if (name === "panic") this.#panic = text;
        else imports.log(name, text);
      },
    };
    this.#exports = new WebAssembly.Instance(module, { host }).exports as unknown as Exports;
    this.#exports.configure(
      options.electionTicks,
      options.heartbeatTicks,
      options.messageBytesMax,
      options.inflightMessagesMax,
      options.uncommittedBytesMax,
      options.committedBytesMax,
      options.nodeBytesMax,
    );
  }

  get memoryBytes(): number {
    return this.#exports.used() >>> 0;
  }

  /** The returned object is reused by the next call, but the bytes that it refers to stay valid. */
  exec(commands: Uint8Array): CoreOutput {
    return this.#run((core) => {
      const at = core.input(commands.length) >>> 0;
      this.#bytes().set(commands, at);
      return core.exec(commands.length);
    });
  }

  progress(group: number): CoreOutput {
    return this.#run((core) => core.progress(group));
  }

  #run(call: (core: Exports) => number): CoreOutput {
    assert(!this.#dead, "the Raft core is not used after it trapped");
    try {
      const length = call(this.#exports) >>> 0;
      return this.#copy(this.#exports.output() >>> 0, length);
    } catch (cause) {
      // The module's state is now undefined, so the process must exit.
      this.#dead = true;
      throw new InvariantViolation(`the Raft core trapped: ${this.#panic ?? String(cause)}`, { cause });
    }
  }

  #copy(at: number, length: number): CoreOutput {
    const output = this.#output;
    output.from = output.to;
    if (length > SHARED_OUTPUT_BYTES_MAX || output.from + length > output.bytes.length) {
      output.bytes = new Uint8Array(length > SHARED_OUTPUT_BYTES_MAX ? length : SHARED_BUFFER_BYTES);
      output.view = new DataView(output.bytes.buffer);
      output.from = 0;
    }
    output.to = output.from + length;
    output.bytes.set(this.#bytes().subarray(at, at + length), output.from);
    return output;
  }

  #bytes(): Uint8Array {
    if (this.#memory.length === 0) this.#memory = new Uint8Array(this.#exports.memory.buffer);
    return this.#memory;
  }
}
