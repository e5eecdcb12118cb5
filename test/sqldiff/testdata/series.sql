-- Powers and logarithms of many digits.
SELECT md5(power(97.49, 799.83)::text), md5(exp(5903::numeric)::text), exp(-300.5), exp(0.0), exp(1e-40);
SELECT ln(1.0), ln(1 + 1e-300), ln(1 - 1e-300), ln(1e-900), ln(1e100000), log(1 + 1e-50, 7.0), log(1000.0), power(0.25, 0.5);
SELECT md5(string_agg(concat(ln(x), ' ', exp(x / 9), ' ', power(x, x / 31), ' ', log(x + 1, x)), ',' ORDER BY x))
  FROM generate_series(0.013, 700, 1.37) x;
