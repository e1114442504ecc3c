import { word } from "../../../execution/commands/index.ts";

/** The arguments of SHERD.ROUND. */
interface RoundOptions {
  readonly isGuard: boolean;
  readonly lostKey: Uint8Array | undefined;
  readonly isJoined: boolean;
  readonly isBounded: boolean;
  readonly isSilent: boolean;
}

/** Returns undefined after a syntax error. */
export function parseRoundOptions(args: readonly Uint8Array[]): RoundOptions | undefined {
  let at = 0;
  const takes = (name: string): boolean => {
    const isNext = at < args.length && word(args[at] as Uint8Array) === name;
    at += Number(isNext);
    return isNext;
  };
  const isGuard = takes("guard");
  const hasLostWatch = isGuard && takes("watch-lost");
  const lostKey = hasLostWatch ? args[at] : undefined;
  at += Number(hasLostWatch);
  const isJoined = isGuard && !hasLostWatch && takes("joined");
  const [isBounded, isSilent] = [takes("bounded"), takes("silent")];
  const options = { isGuard, lostKey, isJoined, isBounded, isSilent };
  return at === args.length ? options : undefined;
}
