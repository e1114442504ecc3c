/**
 * Names the cause of a failed connection, for every protocol. Libraries report most mistakes only as a closed
 * connection, a timeout or an obscure OpenSSL error, so the port is probed.
 */
import { X509Certificate } from "node:crypto";
import { RespError, UnconfirmedServer } from "@sherd/client";
import { SherdError } from "../core/base/index.ts";
import { hiddenDifferenceOf } from "../platform/invisible-characters.ts";
import { addressText, GRPC_PORT_DEFAULT, HTTP_PORT_DEFAULT, RESP_PORT_DEFAULT, type RespAddress } from "./address.ts";
import { type Handshake, type Protocol, protocolAt, tryHandshake } from "./port-probe.ts";
import { escapeUnprintable } from "./types.ts";

interface Finding {
  readonly what: string;
  /** Undefined keeps the advice of the error's code. */
  readonly advice?: string;
}

/** A failure that is due to a certificate. It has the code of an unreachable server, but waiting rarely ends it. */
export class CertificateFailure extends SherdError {}

/**
 * Runs `open` once. If it cannot reach the server or authenticate, the error gets a text that names the cause. Its code
 * and `cause` stay the same, except that it becomes SHERD_TLS_MISMATCH if only one side uses TLS. `expected` is the
 * protocol that a node's port should speak.
 */
export async function diagnosed<T>(address: RespAddress, open: () => Promise<T>, expected?: Protocol): Promise<T> {
  try {
    return await open();
  } catch (error) {
    if (!(error instanceof SherdError)) throw error;
    if (error.code === "SHERD_NOT_ADMITTED") throw explainLogin(address, error);
    if (error.code !== "SHERD_UNREACHABLE" && error.code !== "SHERD_MACHINE_UNREACHABLE") throw error;
    throw await explain(address, error, expected);
  }
}

function explainLogin({ credentials }: RespAddress, { code, detail, cause }: SherdError): SherdError {
  if (credentials === undefined) return new SherdError(code, `${detail} No password was given.`, { cause });
  const oddity = hiddenDifferenceOf(credentials.password);
  const hint = oddity === undefined ? "" : ` The password may contain an unintended character: ${oddity}.`;
  // The user name is not shown, because a URL without the colon has the password in its place.
  return new SherdError(code, `${detail} The given user and password were refused.${hint}`, { cause });
}

async function explain(address: RespAddress, error: SherdError, expected?: Protocol): Promise<SherdError> {
  const { host, port, tls } = address;
  const reworded = ({ what, advice }: Finding, Type = SherdError): SherdError =>
    new Type(error.code, `${addressText(address)}: ${escapeUnprintable(what)}.`, { cause: error.cause, advice });
  const mismatch = (what: string): SherdError =>
    new SherdError("SHERD_TLS_MISMATCH", `${addressText(address)} ${what}.`, { cause: error });
  const code = innermostCode(error.cause);
  // Without a code, the server has replied in the right protocol. Only gRPC never gives a reason.
  if (code === undefined && expected !== "gRPC") return error;
  // A malformed reply that arrives through TLS shows that both certificates were accepted.
  if (tls !== undefined && expected !== undefined && MALFORMED_REPLY.test(code ?? "")) {
    const finding = portFinding(expected, await protocolAt(address));
    return finding === undefined ? error : reworded(finding);
  }
  const isSilent = TIMEOUTS.includes(code);
  const handshake = isSilent || networkFinding(code) !== undefined ? undefined : await tryHandshake(address);
  const network = networkFinding(code) ?? networkFinding(handshake?.errorCode);
  if (network !== undefined) return reworded(network);
  if (handshake?.usesTls === true) {
    if (tls === undefined) return mismatch("uses TLS, but the connection was made without TLS");
    const finding = serverCertificateFinding(host, handshake) ?? clientCertificateFinding(tls.cert, handshake);
    if (finding !== undefined) return reworded(finding, CertificateFailure);
  } else if (tls !== undefined && (await protocolAt({ host, port })) !== undefined) {
    // A port that is known to use TLS does not get this probe, because the node would log it as a client's mistake.
    return mismatch("does not use TLS, but the connection was made with TLS");
  }
  if (isSilent) return reworded(SILENT);
  const finding = expected === undefined ? undefined : portFinding(expected, await protocolAt(address), handshake);
  return finding === undefined ? error : reworded(finding);
}

/** Returns the most specific code in a chain of causes. Returns undefined if the chain ends with a server's reply. */
function innermostCode(error: unknown): string | undefined {
  let [link, code]: [unknown, string | undefined] = [error, undefined];
  for (; link instanceof Error && !(link instanceof RespError); link = link.cause) {
    if (link instanceof UnconfirmedServer) return undefined;
    if ("code" in link && typeof link.code === "string") code = link.code;
  }
  return link instanceof RespError ? undefined : code;
}

/** The codes of Node's HTTP parser start with HPE_. */
const MALFORMED_REPLY = /^(HPE_|SHERD_CLIENT_PROTOCOL$)/;
/** SHERD_CLIENT_CONNECT is the innermost code only if the socket has reported no error. */
const TIMEOUTS: readonly unknown[] = ["ABORT_ERR", "ETIMEDOUT", "SHERD_CLIENT_TIMEOUT", "SHERD_CLIENT_CONNECT"];
const SILENT: Finding = {
  what: "timed out without a reply",
  advice:
    "Check that the host is up, that no firewall drops the traffic, and that the process is not stopped or overloaded. A proxy is also silent while no node serves; ask a node with `sherd status --host HOST --http-port PORT`.",
};

function networkFinding(code: string | undefined): Finding | undefined {
  if (code === "ECONNREFUSED") return { what: `the connection was refused, so nothing listens on that port (${code})` };
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") {
    return {
      what: `the host name could not be resolved (${code})`,
      advice: "Check its spelling, and this host's DNS.",
    };
  }
  if (code !== "EHOSTUNREACH" && code !== "ENETUNREACH") return undefined;
  return { what: `there is no route to the host (${code})`, advice: "Check the address, and that the host is up." };
}

const RENEW = "Renew the certificate, or correct the clock (docs/run/access-control.md).";
const oneLine = (name: string | undefined): string => name?.replaceAll("\n", ", ") ?? "nobody";

/** Says why a certificate is not valid at this time, if it is not. */
function lapseOf({ validFrom, validTo }: X509Certificate): string | undefined {
  if (Date.parse(validTo) < Date.now()) return `expired at ${new Date(validTo).toISOString()}`;
  return Date.parse(validFrom) > Date.now() ? `is not valid before ${new Date(validFrom).toISOString()}` : undefined;
}

function serverCertificateFinding(host: string, { certificate, distrust }: Handshake): Finding | undefined {
  if (certificate === undefined || distrust === undefined) return undefined;
  if (distrust === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return {
      what: `the server's certificate is not for ${host}, but for ${oneLine(certificate.subjectAltName ?? certificate.subject)}`,
      advice: "Connect to one of those names, or issue a certificate that includes this one.",
    };
  }
  if (distrust === "CERT_HAS_EXPIRED" || distrust === "CERT_NOT_YET_VALID") {
    const lapse = lapseOf(certificate) ?? "has a CA whose certificate has expired or is not valid yet";
    return { what: `the server's certificate ${lapse}`, advice: RENEW };
  }
  if (/SELF_SIGNED|ISSUER|SIGNATURE/.test(distrust)) {
    return {
      what: `the server's certificate is signed by an unknown CA (${oneLine(certificate.issuer)})`,
      advice:
        "Pass the certificate of that CA with --ca or SHERD_CLIENT_CA. For `sherd copy`, use --from-ca or --to-ca (docs/run/cli.md#naming-a-cluster).",
    };
  }
  return {
    what: `the server's certificate is not accepted (${distrust})`,
    advice: "Replace it (docs/run/access-control.md).",
  };
}

function clientCertificateFinding(
  cert: Buffer | undefined,
  { errorCode = "", isDropped }: Handshake,
): Finding | undefined {
  // TLS 1.2 reports a missing certificate only as a failed handshake.
  const isRefused = /ALERT_.*(CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE)/.test(errorCode);
  if (!isRefused && errorCode.includes("ALERT")) {
    return { what: `the server refused the TLS handshake (${errorCode})`, advice: "The server's log has the reason." };
  }
  if (cert === undefined) {
    const advice =
      "Pass one with --cert and --key, or SHERD_CLIENT_CERT and SHERD_CLIENT_KEY. For `sherd copy`, use --from-cert and --from-key, or --to-cert and --to-key (docs/run/cli.md#naming-a-cluster).";
    return isRefused ? { what: "the server requires a client certificate, and none was given", advice } : undefined;
  }
  if (!isRefused && !isDropped) return undefined;
  const certificate = new X509Certificate(cert);
  const lapse = lapseOf(certificate);
  if (lapse !== undefined) return { what: `the client certificate ${lapse}`, advice: RENEW };
  return {
    what: `the server rejected the client certificate, which is signed by ${oneLine(certificate.issuer)}`,
    advice:
      "It must be signed by a CA that this port trusts, and allow clientAuth. A node's peer port accepts only other nodes, so check the port too. The server's log has the reason.",
  };
}

const PORT_ADVICE: Readonly<Record<Protocol, string>> = {
  RESP: `Pass the node's RESP port (${RESP_PORT_DEFAULT} by default), not its HTTP, gRPC or peer port. In a URL, an HTTP port needs http:// or https://.`,
  HTTP: `Pass the node's HTTP port (${HTTP_PORT_DEFAULT} by default), or its RESP port as --url HOST:PORT.`,
  gRPC: `Pass the node's gRPC port (${GRPC_PORT_DEFAULT} by default), or its RESP port as --url HOST:PORT.`,
};

function portFinding(expected: Protocol, found: string | undefined, handshake?: Handshake): Finding | undefined {
  if (found === expected) return undefined;
  const advice = PORT_ADVICE[expected];
  if (found !== undefined) return { what: `the port replied, but it speaks ${found}, not ${expected}`, advice };
  if (handshake?.errorCode === "ETIMEDOUT") return SILENT;
  return { what: `the port accepted the connection, but closed it without a reply in ${expected}`, advice };
}
