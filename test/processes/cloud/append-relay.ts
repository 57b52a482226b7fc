/** A relay in front of PostgreSQL that checks the order of messages, and can hold back the data of one append. */
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";

/** The server awaits the data. The client hears nothing more, and the server does not learn that it left. */
export interface HeldAppend {
  /** Resolves when the server has finished the request. A further call repeats the entire request. */
  deliver(): Promise<void>;
  /** Sends the data without its last bytes. */
  cutShort(): void;
  /** Closes both connections. */
  cut(): void;
}

/** The types of PostgreSQL's messages. */
const [query, copyData, copyDone, copyInResponse, readyForQuery] = ["Q", "d", "c", "G", "Z"];
const functionCall = "F";
const sslRequestBytes = 8;

export async function appendRelay(port: number) {
  const sockets: Socket[] = [];
  const traffic = { calls: 0, bytes: 0 };
  const outOfTurn: string[] = [];
  const sent: string[] = [];
  let hold: ((held: HeldAppend) => void) | undefined;
  const relay = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: "127.0.0.1", noDelay: true });
    for (const socket of [client, server]) sockets.push(socket.on("error", () => {}));
    server.on("data", (response: Buffer) => (traffic.bytes += response.length)).pipe(client);
    let invitation: string | undefined;
    let held: Buffer[] | undefined;
    onMessages(server, true, (type) => {
      if (type !== copyInResponse && type !== readyForQuery) return;
      invitation = type;
      server.emit(type);
    });
    onMessages(client, false, (type, message) => {
      if (type === "" && message.length === sslRequestBytes) return void client.write("N");
      sent.push(type);
      const isCall = type === query || type === functionCall;
      if (isCall) traffic.calls++;
      if (isCall || type === copyData || type === copyDone) {
        if (invitation !== (isCall ? readyForQuery : copyInResponse)) outOfTurn.push(type);
        if (type !== copyData) invitation = undefined;
      }
      if (hold && type === functionCall) held = [];
      if (held) held.push(message);
      else server.write(message);
      if (hold && type === query && message.includes(".append(")) held = [message];
      if (!held || (type !== copyDone && type !== functionCall)) return;
      hold?.(heldAppend(client, server, held));
      hold = undefined;
    });
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  return {
    port: (relay.address() as AddressInfo).port, // It listens on TCP.
    /** The queries to the server, and the bytes of its responses. */
    traffic,
    /** The types of the messages that a client sent before the server had asked for them. */
    outOfTurn,
    /** The types of all messages from clients. */
    sent,
    holdNext: () => new Promise<HeldAppend>((resolve) => (hold = resolve)),
    [Symbol.dispose]() {
      relay.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** A client's messages have no type up to its startup message. */
function onMessages(
  socket: Socket,
  isTyped: boolean,
  take: (type: string, message: Buffer) => void,
) {
  let rest = Buffer.alloc(0);
  let lengthAt = isTyped ? 1 : 0;
  socket.on("data", (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= lengthAt + 4) {
      const end = lengthAt + rest.readInt32BE(lengthAt);
      if (rest.length < end) return;
      take(rest.toString("latin1", 0, lengthAt), rest.subarray(0, end));
      rest = rest.subarray(end);
      if (end !== sslRequestBytes) lengthAt = 1;
    }
  });
}

function heldAppend(client: Socket, server: Socket, messages: readonly Buffer[]): HeldAppend {
  server.unpipe(client).resume();
  // The server already has the query of a COPY. A function call is a single message.
  const isCopy = messages.length > 1;
  const data = Buffer.concat(messages.slice(isCopy ? 1 : 0));
  let isRepeated = false;
  return {
    async deliver() {
      if (isRepeated && isCopy) {
        server.write(messages[0] ?? "");
        await once(server, copyInResponse);
      }
      isRepeated = true;
      server.write(data);
      await once(server, readyForQuery);
    },
    cutShort: () => void server.write(data.subarray(0, -5)),
    cut() {
      for (const socket of [client, server]) socket.destroy();
    },
  };
}
