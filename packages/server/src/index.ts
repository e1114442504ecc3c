/**
 * sherd as a library: a node or a proxy inside a program, and the errors. Programs connect to either with a Redis client,
 * and to a node also with `@sherd/client`.
 */
import { shareClasses } from "@sherd/client/protocol";
import { SherdError } from "./core/base/index.ts";

export { type ErrorCode, errorCatalogue, SherdError } from "./core/base/index.ts";
export type { NodeStatus } from "./core/node/index.ts";
export { type EmbeddedNode, type EmbeddedOptions, startNode } from "./daemon/embedded/index.ts";
export { type EmbeddedProxy, type EmbeddedProxyOptions, type ProxyLogLine, startProxy } from "./daemon/proxy/index.ts";
export { VERSION } from "./daemon/version.ts";

shareClasses({ SherdError });
