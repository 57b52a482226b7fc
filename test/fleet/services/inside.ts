/** A web server that echoes WebSockets. For any other request it uses its task token in three ways, and says what came of it. */
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { promisify } from "node:util";
import { connect } from "skein";
import { WebSocketServer } from "ws";

const cli = process.argv.slice(2);
const curl = 'curl -sS -H "Authorization: Bearer $SKEIN_TOKEN" "$SKEIN_URL/v1/whoami"';
const run = async (program: string, ...args: string[]) =>
  (await promisify(execFile)(program, args)).stdout.trim();

async function usePass() {
  await using skein = await connect();
  return {
    curl: JSON.parse(await run("sh", "-c", curl)) as unknown,
    job: await run(process.execPath, ...cli, "run", "-n", "--", "echo", "submitted"),
    call: await skein.call("where", null),
  };
}

const server = createServer((_request, response) => {
  usePass().then(
    (used) => response.end(JSON.stringify(used)),
    (error: unknown) => response.end(JSON.stringify({ error: String(error) })),
  );
});
new WebSocketServer({ server }).on("connection", (socket) =>
  socket.on("message", (data) => socket.send(data)),
);
server.listen(Number(process.env["PORT"]), "127.0.0.1");
