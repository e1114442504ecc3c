import type { IncomingMessage, ServerResponse } from "node:http";

export function send(response: ServerResponse, status: number, type: string, body: string): void {
  response.writeHead(status, { "content-type": `${type}; charset=utf-8`, "cache-control": "no-store" });
  response.end(body);
}

/** Answers a request whose method is neither GET nor HEAD, and then returns true. */
export function refusesMethod({ method }: IncomingMessage, response: ServerResponse): boolean {
  if (method === "GET" || method === "HEAD") return false;
  response.setHeader("Allow", "GET, HEAD");
  send(response, 405, "text/plain", "only GET and HEAD are supported\n");
  return true;
}

export function askForPassword(response: ServerResponse, text: string): void {
  response.setHeader("www-authenticate", 'Basic realm="sherd", charset="UTF-8"');
  // Closing the connection slows down password guessing.
  response.setHeader("connection", "close");
  send(response, 401, "text/plain", text);
}
