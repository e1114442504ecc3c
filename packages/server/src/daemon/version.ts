import { createRequire } from "node:module";

// The package's own name resolves to packages/server in the repository, and to the root package once it is installed.
const { version } = createRequire(import.meta.url)("sherd/package.json") as { version: string };

/** The version of the published package. */
export const VERSION: string = version;
