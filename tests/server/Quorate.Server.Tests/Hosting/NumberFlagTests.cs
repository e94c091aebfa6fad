using System.Reflection;
using Quorate.Diagnostics.Settings;
using Quorate.Replication.Background.Compaction;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Malformed and extreme values of every flag that takes a number or a duration (spec 06 §1.2).</summary>
public sealed class NumberFlagTests
{
    /// <summary>All integer flags that have no upper limit. A flag with a limit would reject the large test values.</summary>
    public static TheoryData<string> UnlimitedNumbers =>
        [.. NamesOf(FlagKind.Integer, FlagKind.Unsigned)
            .Except(["heartbeat-interval", "election-timeout", "max-concurrent-streams"])];

    public static TheoryData<string> NumbersAndDurations =>
        [.. NamesOf(FlagKind.Integer, FlagKind.Unsigned, FlagKind.Duration)];

    [Theory]
    [MemberData(nameof(NumbersAndDurations))]
    public void A_number_or_duration_that_Go_etcd_cannot_parse_is_rejected_as_an_invalid_flag_value(string name) =>
        Assert.All(["99999999999999h", "--5s", "+-5s", "--5", "", "18446744073709551616", "-9223372036854775809", "1e3", "5 s"],
            value => Assert.StartsWith($"invalid value \"{value}\" for flag -{name}: ",
                Assert.Throws<FlagException>(() => Parse($"--{name}={value}")).Message, StringComparison.Ordinal));

    /// <summary>If truncated to 32 bits, 2147483648 would become negative and 4294967297 would become 1.</summary>
    [Theory]
    [MemberData(nameof(UnlimitedNumbers))]
    public void A_flag_value_beyond_32_bits_is_not_truncated_to_a_smaller_number(string name)
    {
        Dictionary<string, long> before = SettingsOf($"--{name}=1000000");
        foreach (long value in (long[])[int.MaxValue, 1L << 31, (1L << 32) + 1, long.MaxValue])
        {
            Dictionary<string, long> after = SettingsOf($"--{name}={value}");
            Assert.Empty(after.Where(setting => setting.Value < before[setting.Key]).Select(setting => $"{setting} for {value}"));
            Assert.InRange(after["MaxRequestBytes"] + (512 * 1024), 0, Array.MaxLength);
        }
    }

    [Theory]
    [InlineData("quota-backend-bytes", "8GB", 8_000_000_000)]
    [InlineData("quota-backend-bytes", "8Gi", 8L << 30)]
    [InlineData("quota-backend-bytes", "0x1B", 27)]
    [InlineData("quota-backend-bytes", "010", 8)]
    [InlineData("max-request-bytes", "1.5MiB", 1_572_864)]
    [InlineData("bootstrap-defrag-threshold-megabytes", "1GiB", 1024)]
    [InlineData("heartbeat-interval", "70ms", 70)]
    [InlineData("election-timeout", "1.1s", 1100)]
    [InlineData("auth-token-ttl", "1d", 86_400)]
    [InlineData("auth-token-ttl", "1ms", 1)]
    public void A_number_may_have_a_unit_in_a_flag_a_variable_and_a_file(string name, string text, long expected) =>
        Assert.All(FromEverySource(name, text), options =>
        {
            Flag<long>[] flags =
            [
                options.Member.QuotaBackendBytes, options.Member.MaxRequestBytes, options.Member.HeartbeatInterval,
                options.Member.ElectionTimeout, options.Features.BootstrapDefragThresholdMegabytes, options.Auth.TokenTtl,
            ];
            Assert.Equal((expected, expected), (options.Integer(name), flags.Single(flag => flag.Name == name).Value));
        });

    [Fact]
    public void A_duration_has_the_same_syntax_in_a_flag_a_variable_and_a_file() =>
        Assert.All(FromEverySource("corrupt-check-time", "1d12h"),
            options => Assert.Equal(TimeSpan.FromHours(36), options.Duration("corrupt-check-time")));

    [Theory]
    [InlineData("--quota-backend-bytes=8.000MB")]
    [InlineData("--quota-backend-bytes=1.000")]
    [InlineData("--quota-backend-bytes=8s")]
    [InlineData("--election-timeout=-1s")]
    [InlineData("--snapshot-count=10k")]
    public void An_ambiguous_number_or_a_wrong_unit_is_rejected(string flag) => Assert.Throws<FlagException>(() => Parse(flag));

    [Fact]
    public void The_retention_takes_days_unless_it_counts_revisions()
    {
        Assert.Equal(TimeSpan.FromDays(7), CompactionRetention.Parse("periodic", "7d").Period);
        Assert.Throws<FormatException>(() => CompactionRetention.Parse("revision", "7d"));
    }

    private static EtcdOptions[] FromEverySource(string name, string text)
    {
        string file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, $"{name}: {text}\n");
            var environment = new Dictionary<string, string> { [ServerFlags.ByName[name].Variable] = text };
            return [Parse($"--{name}={text}"), EtcdOptions.FromCommandLine([], environment), Parse("--config-file", file)];
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static IEnumerable<string> NamesOf(params FlagKind[] kinds) =>
        ServerFlags.All.Where(flag => kinds.Contains(flag.Kind)).Select(flag => flag.Name);

    private static EtcdOptions Parse(params string[] flags) =>
        EtcdOptions.FromCommandLine(flags, new Dictionary<string, string>());

    /// <summary>
    /// Returns all integer settings of the member and of its API that result from the given command-line flag, by property name.
    /// </summary>
    private static Dictionary<string, long> SettingsOf(string flag)
    {
        using var log = new RecordedLog();
        EtcdOptions options = Parse("--quota-backend-bytes=1", flag);
        var numbers = new Dictionary<string, long>();
        foreach (object part in (object[])[ComponentOptionsFactory.ForMember(options, false, log.Log),
            ComponentOptionsFactory.ForApi(options)])
        {
            foreach (PropertyInfo property in part.GetType().GetProperties())
            {
                if (property.GetValue(part) is (int or long or ulong) and IConvertible number)
                {
                    numbers[property.Name] = number.ToInt64(null);
                }
            }
        }

        return numbers;
    }
}
