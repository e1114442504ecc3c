import { devNull } from "node:os";

/** The variables that point the AWS SDK at a loopback port, and keep it from the host's settings and instance metadata. */
export function awsEnvironment(port: number): Record<string, string> {
  const inherited = Object.keys(process.env).filter((name) => /^AWS_|^https?_proxy$/i.test(name));
  return {
    ...Object.fromEntries(inherited.map((name) => [name, ""])),
    AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
    AWS_ACCESS_KEY_ID: "test-key",
    AWS_SECRET_ACCESS_KEY: "test-secret",
    AWS_REGION: "us-east-1",
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
    AWS_EC2_METADATA_DISABLED: "true",
  };
}
