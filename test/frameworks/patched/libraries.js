// Sets up each library as its manual does.
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const { OWN_URL, PROXY_URL } = process.env;

const { origin } = new URL(OWN_URL);
const version = { version: "mocked" };
const asMaster = { headers: { "skein-index": "0" } };

export const spans = [];

async function nock(name) {
  const { default: mock } = await import(name);
  mock(origin)
    .persist()
    .get("/own")
    .reply(200, "mocked")
    .get("/v1/version")
    .reply(200, version, asMaster.headers);
}

async function msw(name) {
  const { http, HttpResponse } = await import(name);
  const { setupServer } = await import(`${name}/node`);
  const server = setupServer(
    http.get(OWN_URL, () => new Response("mocked")),
    http.get(`${origin}/v1/version`, () => HttpResponse.json(version, asMaster)),
  );
  server.listen({ onUnhandledRequest: "bypass", onUnhandledFrame: "bypass" });
}

function openTelemetry() {
  const { NodeTracerProvider } = require("@opentelemetry/sdk-trace-node");
  const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
  const { NetInstrumentation } = require("@opentelemetry/instrumentation-net");
  const { UndiciInstrumentation } = require("@opentelemetry/instrumentation-undici");
  const onEnd = ({ name, attributes, events }) => spans.push({ name, attributes, events });
  new NodeTracerProvider({ spanProcessors: [{ onStart() {}, onEnd }] }).register();
  const headers = { requestHeaders: ["authorization"] };
  require("@opentelemetry/instrumentation").registerInstrumentations({
    instrumentations: [
      new HttpInstrumentation({ headersToSpanAttributes: { client: headers } }),
      new UndiciInstrumentation({ headersToSpanAttributes: headers }),
      new NetInstrumentation(),
    ],
  });
  // A module is patched when it is next required.
  for (const name of ["http", "https", "net"]) require(name);
}

export const libraries = {
  none() {},
  "global-agent": () => require("global-agent").bootstrap(),
  nock13: () => nock("nock13"),
  nock14: () => nock("nock14"),
  nock15: () => nock("nock15"),
  msw2: () => msw("msw2"),
  msw3: () => msw("msw3"),
  openTelemetry,
  MockAgent() {
    const { MockAgent, setGlobalDispatcher } = require("undici");
    const agent = new MockAgent();
    agent.get(origin).intercept({ path: "/own" }).reply(200, "mocked").persist();
    agent.get(origin).intercept({ path: "/v1/version" }).reply(200, version, asMaster);
    setGlobalDispatcher(agent);
  },
  ProxyAgent() {
    const { ProxyAgent, setGlobalDispatcher } = require("undici");
    setGlobalDispatcher(new ProxyAgent(PROXY_URL));
  },
};
