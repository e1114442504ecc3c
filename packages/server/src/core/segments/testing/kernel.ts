import { readFileSync } from "node:fs";
import { VectorKernel } from "../index.ts";

const kernel = new VectorKernel((file) => readFileSync(new URL(`../../../../wasm/${file}`, import.meta.url)));

export const vectorKernel = (): VectorKernel => kernel;
