/** The variables of client commands such as `sherd get`. No setting of a server may have one of these names. */

export const URL_VARIABLE = "SHERD_URL";

/** The location of the continuous backup. Only units and shells read it, and pass it to a command. */
export const ARCHIVE_VARIABLE = "SHERD_ARCHIVE";

/** The variable that lists the host agents to send requests to. */
export const MACHINES_VARIABLE = "SHERD_MACHINES";

/** The variables from which the systemd units in `deploy` take further flags. */
export const UNIT_VARIABLES = ["SHERD_BACKUP_OPTIONS", "SHERD_PROXY_OPTIONS"] as const;

/** The secret that host agents without TLS share with the commands that control them. */
export const MACHINE_SECRET_VARIABLE = "SHERD_MACHINE_SECRET";

/** The further variables of `sherd proxy`, which may hold passwords. */
export const PROXY_VARIABLES = {
  standbyUrl: "SHERD_STANDBY_URL",
  standbyCa: "SHERD_STANDBY_CA",
  httpPassword: "SHERD_HTTP_PASSWORD",
} as const;

/** The variables with a client's credentials and certificates. `from` and `to` are the sides of `sherd copy`. */
export const ACCESS_VARIABLES = {
  cluster: {
    user: "SHERD_USER",
    password: "SHERD_PASSWORD",
    ca: "SHERD_CLIENT_CA",
    cert: "SHERD_CLIENT_CERT",
    key: "SHERD_CLIENT_KEY",
  },
  from: {
    user: "SHERD_FROM_USER",
    password: "SHERD_FROM_PASSWORD",
    ca: "SHERD_FROM_CA",
    cert: "SHERD_FROM_CERT",
    key: "SHERD_FROM_KEY",
  },
  to: {
    user: "SHERD_TO_USER",
    password: "SHERD_TO_PASSWORD",
    ca: "SHERD_TO_CA",
    cert: "SHERD_TO_CERT",
    key: "SHERD_TO_KEY",
  },
} as const;
