import { connect as connectTls } from "node:tls";
import { withServerName } from "@sherd/client";
import { SherdError } from "../core/base/index.ts";
import { type PortAddress, PROBE_MS, responseToPing } from "./port-probe.ts";

/** The first byte of a TLS handshake record and of a TLS alert record. */
const TLS_RECORDS: readonly number[] = [0x16, 0x15];

/**
 * Runs `open`. If it fails, probes the port and throws SHERD_TLS_MISMATCH if only one side uses TLS. Libraries report
 * that mistake only as a closed connection, a timeout or an obscure OpenSSL error.
 */
export async function diagnoseTlsMismatch<T>(address: PortAddress, open: () => Promise<T>): Promise<T> {
  try {
    return await open();
  } catch (error) {
    if (!(error instanceof SherdError)) throw error;
    const { host, port, tls } = address;
    const usesTls = await speaksTls(address);
    if (tls === undefined && usesTls) {
      throw new SherdError("SHERD_TLS_MISMATCH", `${host}:${port} uses TLS, but the connection was made without TLS.`, {
        cause: error,
      });
    }
    // A TLS port must not get the plain-text probe, because the node would log it as a client's mistake.
    if (tls !== undefined && !usesTls && (await speaksPlainText(host, port))) {
      throw new SherdError(
        "SHERD_TLS_MISMATCH",
        `${host}:${port} does not use TLS, but the connection was made with TLS.`,
        {
          cause: error,
        },
      );
    }
    throw error;
  }
}

/** Returns whether the port uses TLS. Returns false if the port is closed or does not respond. */
function speaksTls({ host, port, tls }: PortAddress): Promise<boolean> {
  return new Promise((resolve) => {
    // Nothing is sent after the handshake, so the server's certificate need not be verified. The probe presents the
    // user's certificate and closes in an orderly way, because a node logs every handshake that fails.
    const socket = connectTls({ host, port, ...withServerName(tls ?? {}, host), rejectUnauthorized: false });
    let usesTls = false;
    socket.setTimeout(PROBE_MS, () => socket.destroy());
    socket.on("secureConnect", () => {
      usesTls = true;
      socket.resume().end();
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // An alert also proves TLS. The server may require a client certificate or another protocol version.
      usesTls ||= error.code?.includes("ALERT") === true;
      socket.destroy();
    });
    socket.on("close", () => resolve(usesTls));
  });
}

/** Returns whether the port responds without TLS. Returns false if the port is closed or does not respond. */
async function speaksPlainText(host: string, port: number): Promise<boolean> {
  const response = await responseToPing({ host, port });
  return response !== undefined && !TLS_RECORDS.includes(response[0] as number);
}
