/**
 * `sherd setup` keeps the stamp of its last change as the password hash of this user, which is off. Once the user exists,
 * the nodes' ACL files may be older than the cluster's users.
 */
export const STAMP_USER = "sherd:setup";
