import { readFileSync } from "node:fs";

const FOLDER = new URL("../../../server/wasm/", import.meta.url);

export const readModule = (file: string): Uint8Array => readFileSync(new URL(file, FOLDER));
