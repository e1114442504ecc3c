import { ByteWriter, concatBytes, latin1, NODE_HOST_BYTES_MAX, type NodeId, nodeId, utf8 } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { constantTimeEqual } from "../execution/acl/index.ts";
import {
  FRAME_CHALLENGE,
  FRAME_SIGNED,
  MalformedPeerBytes,
  readId,
  readWhole,
  writeId,
  writeShortText,
} from "./codec.ts";

const NONCE_BYTES = 32;
const MAC_BYTES = 32;

/** The first byte of each signed text. No signature can therefore be used for another purpose, or be reflected. */
const Purpose = { offer: 1, fromDialer: 2, fromAcceptor: 3, mask: 4 } as const;

interface Address {
  readonly host: string;
  readonly port: number;
}

/** The keys that a node can prove, and whose proof it accepts. */
export interface Keyring {
  readonly self: NodeId;
  /** Whether an outgoing stream begins with a challenge. Versions without the rule `hasPeerSecret` reject one. */
  readonly opensWithChallenge: boolean;
  /** True if join requests follow this node's challenges. */
  readonly isJoining?: boolean;
  /** Returns at most 255 keys for the node that claims this id. */
  keysFor(peer: NodeId, isJoin: boolean): readonly string[];
}

/** What the other side has proved. */
export interface Proof {
  readonly key: string;
  /** The id for which the key was accepted. */
  readonly peer: NodeId;
  /** True if the key was accepted only for a join request. */
  readonly isJoin: boolean;
  /** The address that the dialer has dialed. It is not this node's if someone else passes the connection on. */
  readonly dialed: Address;
}

/**
 * One side of the exchange in which two nodes prove that they have the same key, without sending it.
 *
 * The dialer sends a nonce. The acceptor replies with its own nonce, and with an HMAC of both for each of its keys. If
 * the dialer has one of these keys, both sides sign the rest of their handshake with it. The dialer thus reveals nothing
 * before the acceptor has proved a key, and nobody can replace the hello or the join request that follows.
 */
export class Challenge {
  /** On the dialing side it is set by the acceptor's reply, and on the accepting side by the first signed frame. */
  proof: Proof | undefined;
  readonly #env: Pick<Env, "hmac" | "random32">;
  readonly #keyring: Keyring;
  /** Both challenges, without the acceptor's HMACs. Every signature covers them. */
  readonly #transcript: ByteWriter = new ByteWriter();
  #state: "unused" | "sent" | "answered" = "unused";
  #opening: Pick<Proof, "isJoin" | "dialed"> | undefined;
  /** The proofs that the dialer may give. */
  #offered: readonly Proof[] = [];

  constructor(env: Pick<Env, "hmac" | "random32">, keyring: Keyring) {
    this.#env = env;
    this.#keyring = keyring;
  }

  get isUsed(): boolean {
    return this.#state !== "unused";
  }

  get awaitsReply(): boolean {
    return this.#state === "sent";
  }

  /** Returns the body of the dialer's first frame. */
  open(dialed: Address): Uint8Array {
    const { isJoining: isJoin = false } = this.#keyring;
    this.#state = "sent";
    this.#opening = { isJoin, dialed };
    const out = this.#begin();
    out.u8(Number(isJoin));
    writeShortText(out, dialed.host, NODE_HOST_BYTES_MAX);
    out.u16(dialed.port);
    this.#transcript.bytes(out.view());
    return out.view();
  }

  /** Reads the dialer's challenge, and returns the body of the reply. Throws `MalformedPeerBytes`. */
  answer(body: Uint8Array): Uint8Array {
    if (this.#state !== "unused") throw new MalformedPeerBytes("a second challenge");
    this.#state = "answered";
    const claim = readWhole(body, (input) => {
      input.take(1 + NONCE_BYTES);
      const [peer, isJoin] = [nodeId(readId(input)), input.u8() === 1];
      return { peer, isJoin, dialed: { host: utf8(input.take(input.u8())), port: input.u16() } };
    });
    const out = this.#begin();
    this.#transcript.bytes(body);
    this.#transcript.bytes(out.view());
    this.#offered = this.#keyring.keysFor(claim.peer, claim.isJoin).map((key) => ({ ...claim, key }));
    out.u8(this.#offered.length);
    for (const { key } of this.#offered) out.bytes(this.#mac(key, Purpose.offer));
    return out.view();
  }

  /** Reads the acceptor's reply. `proof` stays undefined if it has proved none of this node's keys. */
  onReply(body: Uint8Array): void {
    const opening = this.#opening;
    if (this.#state !== "sent" || opening === undefined) throw new MalformedPeerBytes("a reply to no challenge");
    this.#state = "answered";
    const { peer, macs } = readWhole(body, (input) => {
      input.take(1 + NONCE_BYTES);
      const sender = nodeId(readId(input));
      this.#transcript.bytes(body.subarray(0, body.length - input.remaining));
      return { peer: sender, macs: Array.from({ length: input.u8() }, () => input.take(MAC_BYTES)) };
    });
    const key = this.#keyring.keysFor(peer, opening.isJoin).find((one) => {
      const expected = this.#mac(one, Purpose.offer);
      return macs.some((mac) => isSameMac(mac, expected));
    });
    if (key !== undefined) this.proof = { ...opening, peer, key };
  }

  /** Writes the body of a frame of the handshake, with a signature if there is a proof. */
  writeSigned(out: ByteWriter, write: (out: ByteWriter) => void): void {
    if (this.proof === undefined) return write(out);
    const body = new ByteWriter();
    write(body);
    const purpose = this.#opening === undefined ? Purpose.fromAcceptor : Purpose.fromDialer;
    out.u8(FRAME_SIGNED);
    out.bytes(this.#mac(this.proof.key, purpose, body.view()));
    out.bytes(body.view());
  }

  /** Returns the body inside a signed frame, or an unsigned body if there is no proof. Throws `MalformedPeerBytes`. */
  verify(signed: Uint8Array): Uint8Array {
    if (signed[0] !== FRAME_SIGNED && this.proof === undefined) return signed;
    const [mac, body] = [signed.subarray(1, 1 + MAC_BYTES), signed.subarray(1 + MAC_BYTES)];
    const purpose = this.#opening === undefined ? Purpose.fromDialer : Purpose.fromAcceptor;
    const candidates = this.proof === undefined ? this.#offered : [this.proof];
    const proof = candidates.find(({ key }) => isSameMac(mac, this.#mac(key, purpose, body)));
    if (signed[0] !== FRAME_SIGNED || body.length === 0 || proof === undefined)
      throw new MalformedPeerBytes("a frame of the handshake without a valid signature");
    this.proof = proof;
    return body;
  }

  /** Encrypts or decrypts the cluster's secret with a one-time pad, if there is a proof. Use it for one secret only. */
  mask(secret: string): string {
    if (this.proof === undefined) return secret;
    const hexOf = (byte: number, at: number): string =>
      (byte ^ Number.parseInt(secret.slice(2 * at, 2 * at + 2), 16)).toString(16).padStart(2, "0");
    return Array.from(this.#mac(this.proof.key, Purpose.mask), hexOf).join("");
  }

  #begin(): ByteWriter {
    const out = new ByteWriter();
    out.u8(FRAME_CHALLENGE);
    for (let at = 0; at < NONCE_BYTES; at += 4) out.u32(this.#env.random32() >>> 0);
    writeId(out, this.#keyring.self);
    return out;
  }

  #mac(key: string, purpose: number, ...body: readonly Uint8Array[]): Uint8Array {
    return this.#env.hmac(key, concatBytes([Uint8Array.of(purpose), this.#transcript.view(), ...body]));
  }
}

const isSameMac = (left: Uint8Array, right: Uint8Array): boolean => constantTimeEqual(latin1(left), latin1(right));
