/** The parts of `scheme://user:password@host:port,host:port/database`. */
export interface UrlParts {
  /** In lower case, and without the `s` for TLS. `valkey` is reported as `redis`. */
  readonly scheme: "sherd" | "redis" | "http";
  readonly tls: boolean;
  readonly username: string | undefined;
  readonly password: string | undefined;
  /** Each is `host` or `host:port`. The caller must validate them. */
  readonly servers: readonly string[];
  readonly database: number | undefined;
}

/** The credentials end at the last `@`, so a password may contain one. */
const URL_FORM = /^(sherd|redis|valkey|http)(s?):\/\/(?:(([^:]*)(?::(.*))?)@)?([^/@?#]+)(?:\/(\d{1,9})?)?$/is;
const SECOND_URL = /,\s*(?:sherd|redis|valkey|http)s?:\/\//i;
const SERVER = String.raw`\s*(?:\[[^\]]*\]|[\w.-]+)(?::\d{1,5})?\s*`;
const SERVERS = `(?:^|@)${SERVER}(?:,${SERVER})*`;
/** These find what only looks like credentials because an `@` follows, as in `h/0?password=p@ss` and `u:p@a,u:p@b`. */
const QUERY = new RegExp(String.raw`^[^:]*\?|${SERVERS}(?:/\d*)?[?#][\w.&-]+=`);
const SECOND_CREDENTIALS = new RegExp(String.raw`${SERVERS},[^,]*:|^([^:@]+)(?::.*)?@.*,\s*\1$`, "s");

/**
 * Splits the URL of a cluster. For a malformed URL, returns the problem, as the rest of a sentence that begins with
 * "The URL". It quotes nothing, because any part of such a URL may be a password.
 */
export function splitUrl(url: string): UrlParts | string {
  if (SECOND_URL.test(url)) return "must be one URL that lists the nodes, such as sherd://db1,db2,db3";
  const [, name, secure, credentials = "", username, password, servers = "", database] =
    URL_FORM.exec(url.trim()) ?? [];
  if (QUERY.test(credentials) || (name === undefined && url.includes("?")))
    return "must not have query parameters. Write a password as in redis://:password@host, with %3F for a question mark";
  if (name === undefined) return "must have the form sherd://user:password@host:port,host:port/database";
  if (SECOND_CREDENTIALS.test(credentials))
    return "must have its user and password once, before the first host, as in sherd://user:password@db1,db2. Write a comma in them as %2C";
  try {
    return {
      scheme: name.toLowerCase().replace("valkey", "redis") as UrlParts["scheme"],
      tls: secure !== "",
      username: username ? decodeURIComponent(username) : undefined,
      password: password && decodeURIComponent(password),
      servers: servers.split(",").map((server) => server.trim()),
      database: database === undefined ? undefined : Number(database),
    };
  } catch {
    return "has an invalid percent escape in its user or password. Write a percent sign as %25";
  }
}
