import { readFileSync } from "node:fs";
import { newVectorKernel, type VectorKernel } from "../index.ts";

const kernel = newVectorKernel((file) => readFileSync(new URL(`../../../../wasm/${file}`, import.meta.url)));

export const vectorKernel = (): VectorKernel => kernel;
