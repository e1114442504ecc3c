import { latin1Bytes, utf8, utf8Bytes } from "../../base/index.ts";

/**
 * Returns an index's name for terminals, logs and labels. Unless the name is plain UTF-8, its unusual bytes are escaped.
 * Different names stay different.
 */
export function printableName(name: string): string {
  if (/^[ -[\]-~]*$/.test(name)) return name;
  const bytes = latin1Bytes(name);
  const text = utf8(bytes);
  if (!/[\p{C}\p{Zl}\p{Zp}\\\ufffd]/u.test(text) && utf8Bytes(text).length === bytes.length) return text;
  return name.replace(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}
