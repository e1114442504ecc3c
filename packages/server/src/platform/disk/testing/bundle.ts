import { join } from "node:path";
import { build } from "vite";

/** Bundles a TypeScript file for a child process, because Node 20 cannot run TypeScript. Returns the bundle's path. */
export async function bundle(source: URL, into: string): Promise<string> {
  const name = "program.mjs";
  await build({
    logLevel: "error",
    build: {
      ssr: source.pathname,
      outDir: into,
      emptyOutDir: false,
      rollupOptions: { output: { entryFileNames: name } },
    },
  });
  return join(into, name);
}
