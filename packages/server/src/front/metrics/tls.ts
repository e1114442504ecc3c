import type { CertificateFacts } from "../../platform/tls/index.ts";
import type { MetricDefinition } from "./metric.ts";
import type { Sample, Scrape } from "./sources.ts";

type Certificates = Pick<Scrape, "certificates">;

/** Collects samples for each certificate in use: that of the client ports, and that of the peer port. */
function perCertificate(
  { certificates }: Certificates,
  samples: (facts: CertificateFacts, ports: string) => Sample[],
): Sample[] {
  return Object.entries(certificates()).flatMap(([ports, facts]) => (facts === undefined ? [] : samples(facts, ports)));
}

const results = (ports: string, ok: number, failed: number): Sample[] => [
  { labels: { ports, result: "ok" }, value: ok },
  { labels: { ports, result: "failed" }, value: failed },
];

/** The label `ports` is `clients` or `peers`. Ports without TLS have no samples. */
export const TLS: readonly MetricDefinition<Certificates>[] = [
  {
    name: "sherd_tls_certificate_expiry_timestamp_seconds",
    type: "gauge",
    heading: "TLS",
    help: "Earliest expiry in the certificate chain in use, including its CAs, as a Unix timestamp. The label ports is clients for the client ports, or peers for the port between nodes.",
    labels: ["ports"],
    collect: (scrape) =>
      perCertificate(scrape, ({ notAfterMs }, ports) => [{ labels: { ports }, value: notAfterMs / 1000 }]),
  },
  {
    name: "sherd_tls_first_to_expire_info",
    type: "gauge",
    heading: "TLS",
    help: "Always 1. The labels name the certificate that has the earliest expiry.",
    labels: ["ports", "subject", "file"],
    collect: (scrape) =>
      perCertificate(scrape, ({ expiry: { subject, file } }, ports) => [
        { labels: { ports, subject, file }, value: 1 },
      ]),
  },
  {
    name: "sherd_tls_files_unusable",
    type: "gauge",
    heading: "TLS",
    help: "1 if the certificate files on disk fail the node's checks, otherwise 0.",
    labels: ["ports"],
    collect: (scrape) =>
      perCertificate(scrape, ({ filesWarning }, ports) => [
        { labels: { ports }, value: Number(filesWarning !== undefined) },
      ]),
  },
  {
    name: "sherd_tls_certificate_reads_total",
    type: "counter",
    heading: "TLS",
    help: "Certificate reloads, by result: ok (the new certificate is in use) or failed (the old one stays in use).",
    labels: ["ports", "result"],
    collect: (scrape) =>
      perCertificate(scrape, ({ reloads, failedReloads }, ports) => results(ports, reloads, failedReloads)),
  },
  {
    name: "sherd_tls_handshakes_total",
    type: "counter",
    heading: "TLS",
    help: "TLS handshakes on incoming connections, by result: ok or failed.",
    labels: ["ports", "result"],
    collect: (scrape) =>
      perCertificate(scrape, ({ handshakes, failedHandshakes }, ports) => results(ports, handshakes, failedHandshakes)),
  },
  {
    name: "sherd_tls_handshakes_under_way",
    type: "gauge",
    heading: "TLS",
    help: "TLS handshakes in progress.",
    labels: ["ports"],
    collect: (scrape) =>
      perCertificate(scrape, ({ handshakesInFlight }, ports) => [{ labels: { ports }, value: handshakesInFlight }]),
  },
];
