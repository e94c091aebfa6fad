using Quorate.Diagnostics.Logging;
using Quorate.Replication;
using Quorate.Server.Api.Calls;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Tests.Hosting;

/// <summary>
/// MemberOptions and ApiOptions can be created without parsing flags, so they have their own defaults. These must equal the
/// defaults of the flags.
/// </summary>
public sealed class FlagDefaultTests
{
    [Fact]
    public void The_defaults_of_the_server_flags_match_the_defaults_of_MemberOptions()
    {
        MemberOptions fromFlags = ComponentOptionsFactory.ForMember(new EtcdOptions(), isInitialized: false, EtcdLog.Default);
        var defaults = new MemberOptions
        {
            Name = fromFlags.Name,
            DataDirectory = fromFlags.DataDirectory,
            PeerUrls = fromFlags.PeerUrls,
            ClientUrls = fromFlags.ClientUrls,

            // The backend quota has no fixed default: the server derives it from the size of the disk.
            QuotaBackendBytes = fromFlags.QuotaBackendBytes,
        };

        Assert.Equal(NumbersAndSwitches(defaults), NumbersAndSwitches(fromFlags));
    }

    [Fact]
    public void The_defaults_of_the_server_flags_match_the_defaults_of_ApiOptions()
    {
        var defaults = new ApiOptions { Console = Quorate.Server.Browser.ConsoleMode.On };

        Assert.Equal(NumbersAndSwitches(defaults), NumbersAndSwitches(ComponentOptionsFactory.ForApi(new EtcdOptions())));
    }

    [Theory]
    [InlineData("0", 100)]
    [InlineData("-1s", 100)]
    [InlineData("7ms", 7)]
    public void A_backend_batch_interval_that_is_not_positive_falls_back_to_100_ms(string value, int milliseconds)
    {
        var options = new EtcdOptions(new Dictionary<string, string> { ["backend-batch-interval"] = value });

        MemberOptions member = ComponentOptionsFactory.ForMember(options, isInitialized: false, EtcdLog.Default);

        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), member.BackendBatchInterval);
        Assert.Equal(value == "7ms", member.HasBatchInterval);
    }

    [Theory]
    [InlineData("0", false)]
    [InlineData("-1s", false)]
    [InlineData("10ms", true)]
    public void Only_a_positive_compaction_sleep_interval_counts_as_explicit(string value, bool isExplicit)
    {
        var options = new EtcdOptions(new Dictionary<string, string> { ["compaction-sleep-interval"] = value });

        MemberOptions member = ComponentOptionsFactory.ForMember(options, isInitialized: false, EtcdLog.Default);

        Assert.Equal((10, isExplicit), (member.CompactionSleepInterval.TotalMilliseconds, member.HasCompactionSleepInterval));
    }

    private static IEnumerable<string> NumbersAndSwitches(object options) => options.GetType().GetProperties()
        .Where(property => property.PropertyType.IsValueType)
        .Select(property => $"{property.Name}={property.GetValue(options)}");
}
