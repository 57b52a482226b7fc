/** Stands in front of a test's S3 server, so that the bucket can be away, refuse, or answer oddly. */
import { once } from "node:events";
import { createServer, request, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";

/** Returns true if it has dealt with the request. */
export type Fault = (request: IncomingMessage, response: ServerResponse) => boolean;

export const away: Fault = ({ socket }) => Boolean(socket.destroy());

export function answers(status: number, body: string, headers = {}): Fault {
  return (incoming, response) => {
    incoming.resume().on("end", () => response.writeHead(status, headers).end(body));
    return true;
  };
}

export const fails = (status: number, code: string): Fault =>
  answers(status, `<Error><Code>${code}</Code></Error>`);

/** Limits a fault to the requests whose "METHOD URL" matches. */
export function only(line: RegExp, fault: Fault, times = Infinity): Fault {
  let left = times;
  return (incoming, response) =>
    line.test(`${incoming.method} ${incoming.url}`) && left-- > 0 && fault(incoming, response);
}

export async function bucketProxy(port: number) {
  const server = createServer((incoming, response) => {
    proxy.seen.push(incoming);
    if (proxy.fault?.(incoming, response)) return;
    const { method, url: path, headers } = incoming;
    const onward = request({ host: "127.0.0.1", port, method, path, headers }, (answer) => {
      // The client may have been killed meanwhile, and `pipeline` throws if its target is closed.
      if (response.destroyed) return void answer.destroy();
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    });
    onward.on("error", () => response.destroy());
    pipeline(incoming, onward, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const proxy = {
    // A TCP server's address is an AddressInfo.
    port: (server.address() as AddressInfo).port,
    fault: undefined as Fault | undefined,
    seen: [] as IncomingMessage[],
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
  return proxy;
}
