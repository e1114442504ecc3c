import type { Plugin } from "vitest/config";

/**
 * This code runs at the end of a module. It replaces the getter of each export with its value. A name that an import
 * cycle has not initialized yet keeps its getter. The last line makes V8 convert the object from a hash table to a fixed
 * layout, which it does for the prototypes of an object that is enumerated.
 */
const EPILOGUE = `
for (const [name, value] of Object.entries(__vite_ssr_exports__)) {
  if (value !== undefined) Object.defineProperty(__vite_ssr_exports__, name, { value, writable: true });
}
for (const _ in Object.create(__vite_ssr_exports__)) break;
`;

/**
 * Vitest turns every use of an imported name into the call of a getter, and into one more call for each `index.ts` on
 * the way. That is a large part of the time of a simulation. No source file exports a variable, so this plugin makes
 * the exports plain properties, which V8 can inline.
 */
export function constantExports(): Plugin {
  return {
    name: "constant-exports",
    transform(code, id) {
      if (!/\/packages\/[^/]+\/src\/.*\.ts$/.test(id) || /^export (let|var) /m.test(code)) return undefined;
      // No line moves, so the source map stays valid.
      return { code: code + EPILOGUE, map: null };
    },
  };
}
