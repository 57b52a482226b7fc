// What Jest's sandbox could break: it has its own realm, its own module loader, and fake timers.
const { createServer } = require("node:net");
const { connect, loadTasks, SkeinError } = require("skein");
const { createProducer } = require("skein/producer");
const { startTestCluster } = require("skein/testing");
const { createWorker } = require("skein/worker");
const { square } = require("./square.js");

jest.setTimeout(120_000);
afterEach(() => jest.useRealTimers());

test("a worker runs jobs under fake timers", async () => {
  jest.useFakeTimers();
  const worker = createWorker({ app: "shop", data: ".skein" }).handle(square);
  await worker.start();
  const { id } = await worker.jobs.enqueue("square", 3);
  expect(await worker.jobs.job("square", id).result()).toBe(9);
  await worker.close();
});

test("a producer reads the cause of an error from Node's own realm", async () => {
  const server = createServer();
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${server.address().port}`;
  await new Promise((resolve) => server.close(resolve));
  const jobs = createProducer({ url, token: "none", callTimeout: "1s" });
  const error = await jobs.enqueue("square", 3).catch((thrown) => thrown);
  expect(error).toBeInstanceOf(SkeinError);
  expect(error.message).toContain("ECONNREFUSED");
});

test("a test cluster runs the tasks that the sandbox defines or loads", async () => {
  const cluster = await startTestCluster();
  const skein = await connect({ url: cluster.url, token: cluster.token });
  try {
    expect(await cluster.skein.run(square, 4)).toBe(16);
    expect(await skein.run((await loadTasks("square.js")).get("square"), 5)).toBe(25);
    await expect(
      createProducer({ skein: cluster.skein }).enqueue("missing", 1),
    ).rejects.toBeInstanceOf(SkeinError);
  } finally {
    await skein.close();
    await cluster[Symbol.asyncDispose]();
  }
});
