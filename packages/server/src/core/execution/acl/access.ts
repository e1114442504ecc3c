import { latin1 } from "../../base/index.ts";
import { AccessLog } from "./access-log.ts";
import { FailedLogins } from "./failed-logins.ts";
import { PASSWORD_BYTES_MAX } from "./rules.ts";
import { constantTimeEqual, type Secrets } from "./secrets.ts";
import { DEFAULT_USER, DEFAULT_USER_RULES, enforcedUser, needsNoPassword, type StoredUser, type User } from "./user.ts";

const DEFAULT: StoredUser = { name: DEFAULT_USER, rules: DEFAULT_USER_RULES };

/** The form of the passwords of ACL GENPASS and `sherd init`. Nobody can guess their 256 bits. */
const GENERATED_PASSWORD = /^[0-9a-f]{64}$/;

/** A client has presented valid credentials. */
export interface Login {
  /** The name holds raw bytes decoded as latin1. */
  readonly user: string;
  /** The socket's `host:port`. */
  readonly address: string;
  readonly protocol: string;
  /** The address that the sender reports for its own client, as a proxy does. Nothing verifies it. */
  readonly reportedAddress?: string;
}

/**
 * The ACL users of a node, as the cluster map defines them, and the authentication of clients.
 *
 * A node that has just started knows only the users that it stored before it stopped, and a password may have been set
 * since. Until it has loaded the current users, it accepts the last known passwords, but no anonymous client (one that
 * has not authenticated). See docs/inside/users.md.
 */
export class Access {
  readonly log: AccessLog = new AccessLog();
  readonly failedLogins: FailedLogins = new FailedLogins(this.log, (name) => this.#users.has(name));
  /** Every port reports its successful logins here. */
  onLogin: ((login: Login) => void) | undefined;
  readonly #secrets: Secrets;
  readonly #configured: readonly StoredUser[];
  readonly #reliesOnPasswords: boolean;
  #stored: readonly StoredUser[] | undefined;
  #users: ReadonlyMap<string, User>;
  #areUsersLoaded = false;
  #gaveUp = false;
  #waiting: (() => void)[] = [];

  /**
   * `configured` has the users of the node's settings. If they keep anonymous clients out, no list admits those. With
   * `reliesOnPasswords`, nobody can log in as a user without a password, much as in Redis' protected mode.
   */
  constructor(secrets: Secrets, configured: readonly StoredUser[] = [], reliesOnPasswords = false) {
    this.#secrets = secrets;
    this.#configured = configured;
    this.#reliesOnPasswords = reliesOnPasswords;
    this.#users = new Map([[DEFAULT_USER, this.#enforced(DEFAULT)]]);
  }

  get secrets(): Secrets {
    return this.#secrets;
  }

  /** True once the node has received an up-to-date list of users since it started. */
  get areUsersLoaded(): boolean {
    return this.#areUsersLoaded;
  }

  /** The users, sorted by name. */
  get users(): ReadonlyMap<string, User> {
    return this.#users;
  }

  /**
   * Installs a list of users. `isUpToDate` is false for a list that the node stored before it started. Returns false if
   * nothing has changed. A user whose rules are unchanged keeps its `User` object.
   */
  update(stored: readonly StoredUser[] | undefined, isUpToDate: boolean): boolean {
    if (stored === this.#stored && isUpToDate === this.#areUsersLoaded) return false;
    this.#areUsersLoaded = isUpToDate;
    this.#stored = stored;
    const users = new Map<string, User>([[DEFAULT_USER, this.#parseIfChanged(DEFAULT)]]);
    for (const one of stored ?? []) users.set(one.name, this.#parseIfChanged(one));
    this.#users = new Map([...users].sort(([left], [right]) => (left < right ? -1 : 1)));
    if (!this.isAwaitingUsers) this.#releaseWaiting();
    return true;
  }

  #parseIfChanged(stored: StoredUser): User {
    const known = this.#users.get(stored.name);
    return known?.rules === stored.rules ? known : this.#enforced(stored);
  }

  /** A locked user stays enabled, so the connection that has removed a password can still set one. */
  #enforced(stored: StoredUser): User {
    const user = enforcedUser(stored, this.#configured);
    return this.#reliesOnPasswords && needsNoPassword(user) ? { ...user, nopass: false } : user;
  }

  /**
   * The user as whom an anonymous client acts. Undefined if the client must authenticate, or if the users are not
   * loaded yet.
   */
  get anonymousUser(): User | undefined {
    return this.#areUsersLoaded ? this.lastKnownAnonymousUser : undefined;
  }

  /** True if the users are not loaded yet, and the last known ones allowed anonymous clients. */
  get isAnonymousAccessUnknown(): boolean {
    return !this.#areUsersLoaded && this.lastKnownAnonymousUser !== undefined;
  }

  /** True if an anonymous client should wait, because the node has just started and expects to load the users soon. */
  get isAwaitingUsers(): boolean {
    return !this.#gaveUp && this.isAnonymousAccessUnknown;
  }

  /** Calls `callback` as soon as `isAwaitingUsers` is false. The caller must limit the number of waiting callbacks. */
  afterAwaitingUsers(callback: () => void): void {
    if (this.isAwaitingUsers) this.#waiting.push(callback);
    else callback();
  }

  /**
   * Stops waiting for the current users and releases all waiting clients. Returns false if there was nothing to wait
   * for.
   */
  stopAwaitingUsers(): boolean {
    if (!this.isAwaitingUsers) return false;
    this.#gaveUp = true;
    this.#releaseWaiting();
    return true;
  }

  #releaseWaiting(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const callback of waiting) callback();
  }

  /**
   * Like `anonymousUser`, but from the last known users. Use it only for status and recovery, never for client data.
   */
  get lastKnownAnonymousUser(): User | undefined {
    const user = this.#users.get(DEFAULT_USER) as User;
    return user.enabled && user.nopass ? user : undefined;
  }

  /** Returns the current version of a user after a change, or undefined if the user was deleted or disabled. */
  latestVersionOf(user: User): User | undefined {
    const now = this.#users.get(user.name);
    return now?.enabled === true ? now : undefined;
  }

  /**
   * Returns the user if the password is correct. The password is hashed even for an unknown user, so that timing does
   * not reveal user names. Until the users are loaded, undefined does not prove that the password is wrong.
   */
  authenticate(name: Uint8Array, password: Uint8Array): User | undefined {
    if (password.length > PASSWORD_BYTES_MAX) return undefined;
    const hash = this.#secrets.sha256Hex(password);
    const user = this.#users.get(latin1(name));
    if (user?.name === DEFAULT_USER && !user.enabled && GENERATED_PASSWORD.test(latin1(password)))
      return this.#ownerOf(hash);
    let isAccepted = this.#areUsersLoaded && user?.nopass === true;
    for (const known of user?.passwords ?? []) {
      // Compare with every password, so that timing does not reveal which one matched.
      if (constantTimeEqual(known, hash)) isAccepted = true;
    }
    return isAccepted && user?.enabled === true ? user : undefined;
  }

  /**
   * Some clients drop the user name of their URL, and so log in as the default user. If that user is disabled, a generated
   * password identifies the only enabled user that has it.
   */
  #ownerOf(hash: string): User | undefined {
    const owners = [...this.#users.values()].filter(
      ({ enabled, passwords }) => enabled && passwords.some((known) => constantTimeEqual(known, hash)),
    );
    return owners.length === 1 ? owners[0] : undefined;
  }
}
