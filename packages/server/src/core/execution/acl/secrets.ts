/** The cryptographic functions that the platform provides for passwords. The simulator has its own implementation. */
export interface Secrets {
  /** SHA-256 as 64 lower-case hex digits. */
  sha256Hex(bytes: Uint8Array): string;
  /** Cryptographically secure random bytes. */
  randomBytes(count: number): Uint8Array;
}

/** Compares two strings in constant time, so that timing does not reveal where they differ. */
export function constantTimeEqual(left: string, right: string): boolean {
  if (left.length !== right.length) return false;
  let difference = 0;
  for (let at = 0; at < left.length; at += 1) difference |= left.charCodeAt(at) ^ right.charCodeAt(at);
  return difference === 0;
}
