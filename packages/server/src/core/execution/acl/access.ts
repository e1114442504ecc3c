import { latin1 } from "../../base/index.ts";
import { AccessLog } from "./access-log.ts";
import { PASSWORD_BYTES_MAX } from "./rules.ts";
import { constantTimeEqual, type Secrets } from "./secrets.ts";
import { DEFAULT_USER, DEFAULT_USER_RULES, parseUser, type StoredUser, type User } from "./user.ts";

const DEFAULT: User = parseUser({ name: DEFAULT_USER, rules: DEFAULT_USER_RULES });

/** The ACL users of a node, as the cluster map defines them, and the authentication of clients. */
export class Access {
  readonly log: AccessLog = new AccessLog();
  readonly #secrets: Secrets;
  #stored: readonly StoredUser[] | undefined;
  #users: ReadonlyMap<string, User> = new Map([[DEFAULT_USER, DEFAULT]]);
  #areUsersLoaded = false;
  #gaveUp = false;
  #waiting: (() => void)[] = [];

  constructor(secrets: Secrets) {
    this.#secrets = secrets;
  }

  get secrets(): Secrets {
    return this.#secrets;
  }

  /**
   * True once the users are known to have been up to date at some moment since the node started. Until then, the last
   * known passwords are accepted, but no client is admitted without a password, because one may have been set in the
   * meantime.
   */
  get areUsersLoaded(): boolean {
    return this.#areUsersLoaded;
  }

  /** The users, sorted by name. */
  get users(): ReadonlyMap<string, User> {
    return this.#users;
  }

  /**
   * Installs a user list. Returns false if nothing changed. A user whose rules are unchanged keeps its object identity.
   */
  update(stored: readonly StoredUser[] | undefined, current: boolean): boolean {
    if (stored === this.#stored && current === this.#areUsersLoaded) return false;
    this.#areUsersLoaded = current;
    this.#stored = stored;
    const users = new Map<string, User>([
      [DEFAULT_USER, this.#parseIfChanged({ name: DEFAULT_USER, rules: DEFAULT_USER_RULES })],
    ]);
    for (const one of stored ?? []) users.set(one.name, this.#parseIfChanged(one));
    this.#users = new Map([...users].sort(([left], [right]) => (left < right ? -1 : 1)));
    if (!this.isAwaitingUsers) this.#releaseWaiting();
    return true;
  }

  #parseIfChanged(stored: StoredUser): User {
    const known = this.#users.get(stored.name);
    return known?.rules === stored.rules ? known : parseUser(stored);
  }

  /**
   * The user of a connection that has not authenticated. Undefined if the client must authenticate, or wait until
   * `current`.
   */
  get anonymousUser(): User | undefined {
    return this.#areUsersLoaded ? this.lastKnownAnonymousUser : undefined;
  }

  /** True if the users are not yet `current`, and clients without a password may be admitted once they are. */
  get isAnonymousAccessUnknown(): boolean {
    return !this.#areUsersLoaded && this.lastKnownAnonymousUser !== undefined;
  }

  /**
   * True if a client without a password should wait: the node has just started and expects to learn the current users
   * soon.
   */
  get isAwaitingUsers(): boolean {
    return !this.#gaveUp && this.isAnonymousAccessUnknown;
  }

  /** Calls `decided` as soon as `undecided` is false. The caller must limit the number of waiting callbacks. */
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

  /** Like `initial`, but based on the last known users. Use it only for the node's status, never for client data. */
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
   * not reveal user names. While the users are not `current`, undefined does not prove that the password is wrong.
   */
  authenticate(name: Uint8Array, password: Uint8Array): User | undefined {
    if (password.length > PASSWORD_BYTES_MAX) return undefined;
    const hash = this.#secrets.sha256Hex(password);
    const user = this.#users.get(latin1(name));
    let right = this.#areUsersLoaded && user?.nopass === true;
    for (const known of user?.passwords ?? []) {
      // Compare with every password, so that timing does not reveal which one matched.
      if (constantTimeEqual(known, hash)) right = true;
    }
    return right && user?.enabled === true ? user : undefined;
  }
}
