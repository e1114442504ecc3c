import { randomBytes } from "node:crypto";
import { keySlot } from "@sherd/client";
import { keyInSlot } from "../data/index.ts";

/** The names of the short-lived keys that the undos of one window write. They mark those undos' writes in the log. */
export class OwnKeys {
  readonly #prefix: Buffer;
  readonly #run: string = randomBytes(8).toString("hex");
  #count = 0;

  /** `window` must be the same in each repetition, and has no braces. */
  constructor(window: string) {
    this.#prefix = Buffer.from(`sherd-undo:${window}:`);
  }

  /** Returns a new name in the slot of `key`. */
  beside(key: Uint8Array): Buffer {
    this.#count += 1;
    return Buffer.concat([this.#prefix, Buffer.from(`${this.#run}:${this.#count}:`), keyInSlot(keySlot(key))]);
  }

  includes(key: Uint8Array): boolean {
    return this.#prefix.every((byte, at) => key[at] === byte);
  }
}
