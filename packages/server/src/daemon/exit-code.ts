import { SherdError } from "../core/base/index.ts";
import { EXIT_FAILED, EXIT_REFUSED } from "./supervision.ts";

/** These errors can end without an operator: an interface gets its address, a name begins to resolve, or NTP sets the clock. */
const TRANSIENT_CAUSE = /^(EADDRNOTAVAIL|ENODEV|ENOTFOUND|EAI_\w+|CERT_NOT_YET_VALID)$/;

const isTransient = (cause: unknown): boolean =>
  TRANSIENT_CAUSE.test((cause as NodeJS.ErrnoException | undefined)?.code ?? "");

/** Distinguishes permanent errors from transient ones, such as a port or lock that is still held, or a full disk. */
export function exitCodeOf(error: unknown): number {
  if (!(error instanceof SherdError) || isTransient(error.cause)) return EXIT_FAILED;
  const mayPass = [
    "SHERD_ADDRESS_IN_USE",
    "SHERD_APPLY_FAILED",
    "SHERD_DATA_IN_USE",
    "SHERD_DISK_FULL",
    "SHERD_DISK_HANGS",
    "SHERD_ENGINE_OUT_OF_MEMORY",
    "SHERD_UNREACHABLE",
  ];
  return mayPass.includes(error.code) ? EXIT_FAILED : EXIT_REFUSED;
}
