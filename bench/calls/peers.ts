/** What a gateway is compared with: nginx before the same two processes, and Node's `cluster` module. */
import { spawn, type ChildProcess } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { endProcess, until } from "../../test/processes/tools.ts";
import { freePorts } from "../../test/tools/etcd.ts";
import { server } from "./world.ts";

export interface Peer extends AsyncDisposable {
  readonly url: string;
  readonly child: ChildProcess;
}

/** It runs as one process, keeps its connections, and sets the forwarding fields, as a gateway does. */
export async function startNginxProxy(dir: string, upstreams: readonly number[]): Promise<Peer> {
  const [port] = await freePorts(1);
  const servers = upstreams.map((one) => `server 127.0.0.1:${one};`).join(" ");
  writeFileSync(
    join(dir, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {}
     http { access_log off; keepalive_requests 1000000000;
       upstream web { random two least_conn; ${servers} keepalive 128; keepalive_requests 1000000000; }
       server { listen 127.0.0.1:${port}; location / {
         proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection "";
         proxy_set_header Host $http_host; proxy_set_header X-Forwarded-Host $http_host;
         proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
         proxy_set_header X-Forwarded-Proto $scheme; } } }`,
  );
  const words = ["-p", dir, "-c", "nginx.conf", "-e", "stderr"];
  return answering(spawn("nginx", words, { stdio: "inherit" }), port);
}

/** Its two processes end when their primary does. */
export async function startNodeCluster(): Promise<Peer> {
  const [port] = await freePorts(1);
  const env = { ...process.env, PORT: String(port) };
  return answering(spawn(process.execPath, [server, "cluster"], { stdio: "inherit", env }), port);
}

async function answering(child: ChildProcess, port: number | undefined): Promise<Peer> {
  const url = `http://127.0.0.1:${port}/`;
  await until(() =>
    fetch(url).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return { url, child, [Symbol.asyncDispose]: () => endProcess(child, "SIGKILL") };
}
