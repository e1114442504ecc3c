import type { Period } from "../evidence/index.ts";

/** What a client may observe besides an error, although no healthy store does it. */
export type Anomaly = "disconnect" | "aborted EXEC" | "lost write" | "lost order" | "PUBLISH overtaken" | RealAnomaly;
/** Only the clients of real processes report these. */
type RealAnomaly = "connection failure" | "timeout" | "repeated job" | "lost lock";

/** The period runs from the sending of the request to the observation. All times are those of the record. */
export interface Circumstances extends Period {
  /** The node that the client used. Without it, that may have been any node. */
  readonly host?: string | undefined;
  /** The proxy that the client used instead. */
  readonly proxy?: string | undefined;
  /** The node that has published the message that the incident is about. Without it, that may have been any node. */
  readonly publisher?: string | undefined;
  /** The groups that the request needed. By default it needed all of them. */
  readonly groups?: readonly number[] | undefined;
  /** The key that the incident is about, or the SHA-1 of its script. */
  readonly key?: string | undefined;
  readonly slot?: number | undefined;
  /** The command's name in lower case. */
  readonly command?: string | undefined;
  readonly isSubscribed?: boolean;
  /** The client's node has the setting `closeWhenCutOff`. */
  readonly closesWhenCutOff?: boolean;
  /** The groups that own slots. By default they are `groups`. */
  readonly shards?: readonly number[] | undefined;
  /** The client has waited for its proxy's pause limit, or the proxy has had no serving node for that long. */
  readonly hasPauseEnded?: boolean;
  /** The key did not exist when it was watched. */
  readonly wasAbsent?: boolean;
  /** The slot of the write or that of its session has moved, so that they may be in different shards. */
  readonly hasSessionMoved?: boolean;
}

/** Something that needs an excuse. `error` is the whole text of a reply, beginning with its code. */
export type Incident = Circumstances & ({ readonly error: string } | { readonly anomaly: Anomaly });
