using System.Reflection;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Flags;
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
        foreach (object part in (object[])[ComponentOptions.ForMember(options, false, log.Log), ComponentOptions.ForApi(options)])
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
