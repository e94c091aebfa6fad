using System.Net;
using System.Text;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol.Observing;
using Quorate.Server.Recording;

namespace Quorate.Server.Tests.Recording;

public sealed class LoadMeterTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(1, 400)]
    [InlineData(2, 5000)]
    [InlineData(3, int.MaxValue)]
    public void Whatever_has_a_twentieth_of_the_calls_or_bytes_is_counted_within_five_percent(int seed, int variety)
    {
        const int Calls = 60_000;
        var meter = new LoadMeter(_time);
        var random = new Random(seed);
        (long late, long large) = (0, 0);
        for (int number = 0; number < Calls; number++)
        {
            _time.Advance(TimeSpan.FromMicroseconds(200));
            int other = random.Next(variety);
            if (number > Calls / 2 && random.Next(10) == 0)
            {
                // It begins when the trees are full, and is spread over many hosts and folders.
                Add(meter, "late", other, $"/registry/events/{other}/e", 100);
                late++;
            }
            else if (number % 6000 == 1)
            {
                Add(meter, "large", 1, "/registry/secrets/s", 32_000);
                large += 32_000;
            }
            else
            {
                Add(meter, $"user{other}", other, $"/{other}/a/b/key", 100);
            }
        }

        CallLoadResponse report = meter.Report(TimeSpan.FromMinutes(1)).ToMessage(null);
        Assert.Equal(Calls, report.Total.Calls);
        Assert.InRange(report.Callers.Where(each => each.User == "late").Sum(each => each.Load.Calls), 0.95 * late, late);
        Assert.InRange(LoadOf("/registry/events/").Calls, 0.95 * late, late);
        Assert.InRange(report.Callers.Single(each => each.User == "large").Load.ResponseBytes, 0.95 * large, large);
        Assert.InRange(LoadOf("/registry/secrets/").ResponseBytes, 0.95 * large, large);

        Load LoadOf(string prefix) => report.Prefixes.Single(each => each.Prefix.ToStringUtf8() == prefix).Load;
    }

    [Fact]
    public void A_key_with_a_twentieth_of_the_calls_is_found_among_countless_others_and_shown_only_to_root()
    {
        var meter = new LoadMeter(_time);
        for (int number = 0; number < 100_000; number++)
        {
            _time.Advance(TimeSpan.FromMicroseconds(100));
            var key = ByteString.CopyFromUtf8(number % 20 == 19 ? new string('h', 5000) : $"/cold/{number}");
            meter.Add(new FinishedCall(new Caller("app", null), "Range", [new RecordedKeyAccess(default, key, ByteString.Empty)]),
                default);
        }

        KeyLoad hot = Assert.Single(meter.Report(LoadMeter.MaxWindow).ToMessage(null).Keys);
        Assert.Equal((new string('h', 256), true), (hot.Key.ToStringUtf8(), hot.IsTruncated));
        Assert.InRange(hot.Load.Calls, 4900, 5000);
        Assert.Empty(meter.Report(LoadMeter.MaxWindow).ToMessage("app").Keys);
    }

    [Fact]
    public void A_tree_stays_bounded_when_each_path_is_new_and_heavier_than_those_before()
    {
        var tree = new LoadTree(LoadTreePaths.ParentOfFolder);
        for (long number = 0; number < 10_000; number++)
        {
            tree.Add(Encoding.UTF8.GetBytes($"{number}/a/b/c/d/e/"), new LoadSum(1, RequestBytes: number * number, Ticks: 1));
            Assert.InRange(tree.Count, 6, LoadTree.MaxPaths + 6);
        }
    }

    [Fact]
    public void A_report_has_the_calls_of_its_window_and_says_how_long_that_is()
    {
        var meter = new LoadMeter(_time);
        Add(meter, "early", 1, "/a/key", 1);
        _time.Advance(TimeSpan.FromSeconds(102));
        Add(meter, "recent", 1, "/a/b/key", 1);
        CallLoadResponse minute = meter.Report(TimeSpan.FromMinutes(1)).ToMessage(null);
        Assert.Equal((62_000, "recent"), (minute.DurationMs, minute.Callers.Single().User));
        LoadReport all = meter.Report(LoadMeter.MaxWindow);
        Assert.Equal((102_000, 2), (all.ToMessage(null).DurationMs, all.ToMessage(null).Total.Calls));
        Assert.Equal([("/a/", 1), ("/a/b/", 1)],
            all.OwnLoadOfPrefixes().Select(row => (Encoding.UTF8.GetString(row.Path), row.Sum.Calls)).Order());
    }

    [Fact]
    public void With_many_prefixes_the_window_shrinks_and_the_rate_stays_right()
    {
        var meter = new LoadMeter(_time);
        for (int number = 0; number < 50_000; number++)
        {
            Add(meter, "app", 1, $"/{number % 1000}/key", 1);
            _time.Advance(TimeSpan.FromMilliseconds(5));
        }

        CallLoadResponse report = meter.Report(LoadMeter.MaxWindow).ToMessage(null);
        Assert.Equal((80_000, 16_000), (report.DurationMs, report.Total.Calls));
    }

    private static void Add(LoadMeter meter, string user, int host, string key, long bytes) =>
        meter.Add(new Caller(user, new IPEndPoint(host, 1)), "Range", Encoding.UTF8.GetBytes(key),
            new LoadSum(Calls: 1, ResponseBytes: bytes));
}
