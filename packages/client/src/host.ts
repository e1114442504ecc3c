import { isIP } from "node:net";

/**
 * Whether the text can be a host name or an IP address. Anything else may be a URL or a part of one, with a password,
 * so it must reach neither the resolver nor a message.
 */
export const isHost = (text: string): boolean => /^[\p{L}\p{M}\p{N}_.-]*$/u.test(text) || isIP(text) !== 0;
