"""What programs do with redis-py."""
import os
import threading
import unittest

import redis

r = redis.Redis.from_url(os.environ["REDIS_URL"])


class Client(unittest.TestCase):
    def setUp(self):
        r.flushdb()

    def test_an_error_does_not_end_a_pipeline(self):
        for transaction in False, True:
            p = r.pipeline(transaction).set("a", 1).lpush("a", 2).incr("a").get("a")
            ok, error, *rest = p.execute(raise_on_error=False)
            self.assertIn("WRONGTYPE", str(error))
            self.assertEqual([ok, *rest], [True, 2, b"2"])

    def test_a_pipeline_larger_than_all_buffers(self):
        # Nothing is read before all is sent: 24 MB each way.
        values = [bytes([i]) * 100_000 for i in range(240)]
        p = r.pipeline(transaction=False)
        for i, value in enumerate(values):
            p.set(i % 10, value).get(i % 10)
        self.assertTrue(p.execute()[1::2] == values)

    def test_a_mistake_discards_a_transaction(self):
        with self.assertRaises(redis.ResponseError):
            r.pipeline().set("a", 1).execute_command("GET").execute()
        self.assertIsNone(r.get("a"))

    def test_watch(self):
        seen = []

        def double(p):
            seen.append(int(p.get("n")))
            if len(seen) == 1:
                r.set("n", 5)
            p.multi()
            p.set("n", 2 * seen[-1])

        r.set("n", 1)
        r.transaction(double, "n")
        self.assertEqual((seen, r.get("n")), ([1, 5], b"10"))

    def test_lock(self):
        def count():
            for _ in range(5):
                with r.lock("lock", timeout=100, sleep=0.005) as lock:
                    lock.extend(10)
                    r.set("n", int(r.get("n") or 0) + 1)

        threads = [threading.Thread(target=count) for _ in range(3)]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        self.assertEqual(r.get("n"), b"15")
        # One that is never released expires.
        self.assertTrue(r.lock("lock", timeout=0.05).acquire())
        self.assertTrue(r.lock("lock", sleep=0.01).acquire())

    def test_scripts_are_sent_again(self):
        add = r.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1])")
        self.assertEqual(add(["n"], [2]), 2)
        r.script_flush()
        p = r.pipeline()
        add(["n"], [3], client=p)
        self.assertEqual(p.execute(), [5])

    def test_pubsub(self):
        with r.pubsub() as p:
            def heard():
                m = p.get_message(timeout=60)
                return m["type"], m["channel"], m["data"]

            p.subscribe("news")
            p.psubscribe("n*")
            self.assertEqual([heard(), heard()], [("subscribe", b"news", 1), ("psubscribe", b"n*", 2)])
            self.assertEqual(r.pipeline().set("a", 1).publish("news", b"\0\xff").execute(), [True, 2])
            self.assertEqual([heard(), heard()], [("message", b"news", b"\0\xff"), ("pmessage", b"news", b"\0\xff")])
            p.ping("there")
            self.assertEqual(heard(), ("pong", None, b"there"))

    def test_scans_find_what_stays(self):
        names = {b"name:%d" % i for i in range(1000)}
        r.mset(dict.fromkeys(names, 1))
        r.pipeline().sadd("s", *names).hset("h", mapping=dict.fromkeys(names, 1)).zadd("z", dict.fromkeys(names, 1)).execute()
        self.assertEqual(set(r.sscan_iter("s", count=100)), names)
        self.assertEqual(set(dict(r.hscan_iter("h", count=100))), names)
        self.assertEqual(set(dict(r.zscan_iter("z", count=100))), names)
        self.assertEqual(list(r.scan_iter(_type="hash", count=500)), [b"h"])
        found = set()
        for i, key in enumerate(r.scan_iter("name:*", count=50)):
            found.add(key)
            if i % 100 == 0:
                r.pipeline().delete(key).mset({f"other:{i}:{j}": 1 for j in range(50)}).execute()
        self.assertEqual(found, names)

    def test_what_it_parses(self):
        r.set("a", 1, ex=1000)
        self.assertEqual(r.info("keyspace")["db1"]["expires"], 1)
        self.assertEqual(r.config_get("maxmemory-policy"), {"maxmemory-policy": "noeviction"})
        self.assertIn(str(r.client_id()), [c["id"] for c in r.client_list()])
        self.assertEqual(r.client_info()["db"], 1)
        self.assertEqual(r.command()["get"]["first_key_pos"], 1)

    def test_a_wrong_password(self):
        stranger = redis.Redis(**{**r.get_connection_kwargs(), "password": "wrong"})
        with self.assertRaisesRegex(redis.RedisError, "invalid username-password"):
            stranger.get("a")


if unittest.main(exit=False).result.wasSuccessful():
    print("all is well")
