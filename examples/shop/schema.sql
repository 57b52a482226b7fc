CREATE TABLE IF NOT EXISTS orders (
  id integer PRIMARY KEY,
  seller text NOT NULL,
  customer text NOT NULL,
  cents integer NOT NULL,
  state text NOT NULL DEFAULT 'new',
  invoice bytea
);
