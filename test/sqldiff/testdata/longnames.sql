-- A generated name is shortened to leave room for the number that makes it unique.
CREATE TABLE ln_quarterly_greenhouse_irrigation_measurements (
  id int PRIMARY KEY,
  soil_moisture_at_the_depth_of_the_roots_morning int UNIQUE CHECK (soil_moisture_at_the_depth_of_the_roots_morning > 0),
  soil_moisture_at_the_depth_of_the_roots_evening int UNIQUE CHECK (soil_moisture_at_the_depth_of_the_roots_evening > 0));
ALTER TABLE ln_quarterly_greenhouse_irrigation_measurements ADD UNIQUE (soil_moisture_at_the_depth_of_the_roots_evening, id);
ALTER TABLE ln_quarterly_greenhouse_irrigation_measurements ADD FOREIGN KEY (soil_moisture_at_the_depth_of_the_roots_morning) REFERENCES ln_quarterly_greenhouse_irrigation_measurements;
ALTER TABLE ln_quarterly_greenhouse_irrigation_measurements ADD FOREIGN KEY (soil_moisture_at_the_depth_of_the_roots_evening) REFERENCES ln_quarterly_greenhouse_irrigation_measurements;
CREATE INDEX ON ln_quarterly_greenhouse_irrigation_measurements (soil_moisture_at_the_depth_of_the_roots_morning);
CREATE INDEX ON ln_quarterly_greenhouse_irrigation_measurements (soil_moisture_at_the_depth_of_the_roots_evening);

-- A character of several bytes is not cut in two.
CREATE TABLE "ln_ääääääääääääääääääääääääääää" ("öööööööööööööööööööööööööö" int UNIQUE CHECK ("öööööööööööööööööööööööööö" > 0));
CREATE INDEX ON "ln_ääääääääääääääääääääääääääää" ("öööööööööööööööööööööööööö");
CREATE INDEX ON "ln_ääääääääääääääääääääääääääää" ("öööööööööööööööööööööööööö");
SELECT conname FROM pg_constraint WHERE conname LIKE 'ln\_%';
SELECT relname FROM pg_class WHERE relname LIKE 'ln\_%';
