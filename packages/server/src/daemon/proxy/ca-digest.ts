import { createHash } from "node:crypto";
import type { ClientTls } from "../../remote/address.ts";

/** Asking for the CA reads all TLS files again, which is too slow for every probe. */
const REFRESH_MS = 2_000;

/** Returns a function for the SHA-256 of the CA file with which the proxy verifies nodes, if it has one. */
export function caDigester(tls: ClientTls | undefined): () => string | undefined {
  let digest: string | undefined;
  let readAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (performance.now() - readAtMs < REFRESH_MS) return digest;
    readAtMs = performance.now();
    const ca = tls?.ca;
    digest = ca === undefined ? undefined : createHash("sha256").update(ca).digest("hex");
    return digest;
  };
}
