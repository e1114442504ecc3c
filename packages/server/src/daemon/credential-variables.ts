/** The variables with the credentials for client commands such as `sherd get`. */
export const USER_VARIABLE = "SHERD_USER";
export const PASSWORD_VARIABLE = "SHERD_PASSWORD";
/** The variables with the credentials for the source and the target of `sherd copy`. */
export const SIDE_VARIABLES = {
  from: { user: "SHERD_FROM_USER", password: "SHERD_FROM_PASSWORD" },
  to: { user: "SHERD_TO_USER", password: "SHERD_TO_PASSWORD" },
} as const;
