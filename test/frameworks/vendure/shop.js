// Creates ten variants and then a collection of them, and prints when the shop's search finds them there. The
// collection's job publishes an event, whose subscriber enqueues the update of the index after that job has ended.
const { setTimeout: sleep } = require("node:timers/promises");
const vendure = require("@vendure/core");
const { SkeinJobQueueStrategy } = require("./strategy.js");

const variants = 10;
const named = (name) => [{ languageCode: "en", name, slug: name, description: "" }];

async function main() {
  const app = await vendure.bootstrap({
    apiOptions: { hostname: "127.0.0.1", port: 0 },
    dbConnectionOptions: { type: "postgres", url: process.env.DATABASE_URL, synchronize: true },
    jobQueueOptions: { jobQueueStrategy: new SkeinJobQueueStrategy() },
    paymentOptions: { paymentMethodHandlers: [] },
    logger: new vendure.DefaultLogger({ level: vendure.LogLevel.Error }),
    plugins: [vendure.DefaultSearchPlugin],
  });
  await app.get(vendure.JobQueueService).start();
  await app.get(vendure.Populator).populateInitialData({
    defaultLanguage: "en",
    defaultZone: "Europe",
    countries: [{ name: "Austria", code: "AT", zone: "Europe" }],
    taxRates: [{ name: "Standard", percentage: 20 }],
    shippingMethods: [],
    paymentMethods: [],
    collections: [],
  });
  const ctx = await app.get(vendure.RequestContextService).create({ apiType: "admin" });
  for (let n = 0; n < variants; n++) {
    const translations = named(`mug-${n}`);
    const { id } = await app.get(vendure.ProductService).create(ctx, { translations });
    const variant = { productId: id, sku: `mug-${n}`, price: 900, translations };
    await app.get(vendure.ProductVariantService).create(ctx, [variant]);
  }
  const url = `${await app.getUrl()}/shop-api`;
  console.log(`${await searchUntilComplete(url, { term: "" })} in the shop`);

  const args = { operator: "contains", term: "mug" };
  const filter = {
    code: vendure.variantNameCollectionFilter.code,
    arguments: Object.entries(args).map(([name, value]) => ({ name, value })),
  };
  const collection = { translations: named("mugs"), filters: [filter] };
  await app.get(vendure.CollectionService).create(ctx, collection);
  console.log(`${await searchUntilComplete(url, { collectionSlug: "mugs" })} in the collection`);
  await app.close();
}

/** Returns the number of variants found, after at most a minute. */
async function searchUntilComplete(url, input) {
  const query = "query ($input: SearchInput!) { search(input: $input) { totalItems } }";
  const body = JSON.stringify({ query, variables: { input } });
  const headers = { "content-type": "application/json" };
  for (let left = 300; ; left--) {
    const { data } = await (await fetch(url, { method: "POST", headers, body })).json();
    if (data.search.totalItems === variants || left === 0) return data.search.totalItems;
    await sleep(200);
  }
}

void main();
