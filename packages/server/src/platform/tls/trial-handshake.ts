import { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect, createServer, type SecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";

/** Prefers OpenSSL's short `reason`, because its `message` is full of internal details. */
export const tlsFailureText = (error: Error & { readonly reason?: unknown }): string =>
  typeof error.reason === "string" ? error.reason : error.message;

/**
 * Runs a handshake in memory between a server and a client that have the same files, and returns why it has failed, if it
 * has. With `isMutual` each side verifies the other, as two nodes do. Otherwise neither does.
 */
export async function trialHandshake(
  options: SecureContextOptions,
  secureContext: SecureContext,
  isMutual: boolean,
): Promise<string | undefined> {
  const near: Duplex = streamTo(() => far);
  const far: Duplex = streamTo(() => near);
  // A side that rejects the other only closes the connection, so the verdicts are read afterwards.
  const server = createServer({ ...options, requestCert: isMutual, rejectUnauthorized: false });
  const client = connect({
    socket: near,
    secureContext,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  const failure = await new Promise<string | undefined>((resolve) => {
    const fail = (error: Error): void => resolve(tlsFailureText(error));
    const verdictOf = (socket: TLSSocket): string | undefined =>
      socket.authorized || !isMutual ? undefined : String(socket.authorizationError);
    const ofClient = new Promise<string | undefined>((done) =>
      client.once("secureConnect", () => done(verdictOf(client))),
    );
    client.on("error", fail);
    server.on("tlsClientError", fail);
    server.once("secureConnection", (socket) => {
      socket.on("error", fail);
      void ofClient.then((verdict) => resolve(verdict ?? verdictOf(socket)));
    });
    server.emit("connection", far);
  });
  // OpenSSL may still be on the stack.
  await nextTurn();
  for (const stream of [client, near, far]) stream.destroy();
  return failure;
}

const streamTo = (other: () => Duplex): Duplex =>
  new Duplex({
    read: () => {},
    write: (chunk: Buffer, _encoding, done) => {
      setImmediate(() => other().push(chunk));
      done();
    },
  });
