using System.Reflection;
using Xunit.Sdk;
using Xunit.v3;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Gives a theory one interop row for the newest release of each minor version of Go etcd, or for every release with
/// QUORATE_FULL_SIZE=1. The row's first value is the argument for <see cref="GoEtcd.Of"/>.
/// </summary>
/// <param name="values">The further values of each row.</param>
[AttributeUsage(AttributeTargets.Method, AllowMultiple = true)]
internal sealed class GoReleasesAttribute(params object[] values) : DataAttribute
{
    public IReadOnlyList<object> Values { get; } = values;

    /// <summary>The first minor version to which the test applies.</summary>
    public string From { get; set; } = "3.4";

    /// <summary>The last minor version to which the test applies, if later ones lack its subject.</summary>
    public string? To { get; set; }

    /// <summary>Whether the test's subject differs between patch releases, so that it always runs with all of them.</summary>
    public bool EveryPatch { get; set; }

    /// <summary>A minor version that a similar test covers. It runs only at full size, or if no other is installed.</summary>
    public string? FullSizeOnly { get; set; }

    public override bool SupportsDiscoveryEnumeration() => true;

    public override ValueTask<IReadOnlyCollection<ITheoryDataRow>> GetData(MethodInfo testMethod, DisposalTracker disposalTracker)
    {
        Version[] chosen = Choose(GoEtcd.All.Select(go => go.Version), isFullSize: TestSize.Of(usual: 0, full: 1) == 1);
        if (chosen.Length > 0)
        {
            return new([.. chosen.Select(version => Row($"{version}"))]);
        }

        // Without any Go etcd the row runs and fails, so that a wrong QUORATE_GO_ETCD cannot pass for a success.
        TheoryDataRow row = Row("none");
        row.Skip = GoEtcd.All.Count == 0 ? null : $"no release of etcd from {From} up to {To ?? "the newest"} is installed";
        return new([row]);
    }

    public Version[] Choose(IEnumerable<Version> installed, bool isFullSize)
    {
        Version[] fitting = [.. installed.Order()
            .Where(version => version >= Version.Parse(From) && (To is null || MinorOf(version) <= Version.Parse(To)))];
        if (isFullSize || EveryPatch)
        {
            return fitting;
        }

        Version[] newest = [.. fitting.GroupBy(MinorOf).Select(patches => patches.Last())];
        return [.. newest.Where(version => newest.Length == 1 || version.ToString(2) != FullSizeOnly)];
    }

    private static Version MinorOf(Version version) => new(version.Major, version.Minor);

    private TheoryDataRow Row(string release) => new([release, .. Values]) { Traits = { [Needs.Key] = [Needs.Interop] } };
}
