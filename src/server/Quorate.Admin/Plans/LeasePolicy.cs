using System.Text;
using Quorate.CommandLine;
using Quorate.Protocol.GoSyntax;

namespace Quorate.Admin.Plans;

/// <summary>
/// What a plan does with keys whose original lease cannot be used: it skips them, or if <c>Writes</c> is set, writes them with a
/// new lease or without one.
/// </summary>
/// <param name="NewTtl">The TTL of one new lease for these keys; null if they get none.</param>
internal readonly record struct LeasePolicy(bool Writes, TimeSpan? NewTtl)
{
    public static Flag<LeasePolicy> Declare(string name, string help) =>
        Flag.Text(name, "skip", help).Suggest("skip", "permanent").Select(text => Parse(text)
            ?? throw CommandException.BadArguments(
                $"--{name} must be skip, permanent or a time of at least 1s, not {GoText.Quote(text)}"));

    /// <summary>Reads "skip", "permanent" or a TTL. Returns null for any other text.</summary>
    public static LeasePolicy? Parse(string text) => text switch
    {
        "skip" or "permanent" => new LeasePolicy(Writes: text != "skip", null),
        _ when Durations.TryParse(text, out TimeSpan ttl) && ttl.TotalSeconds >= 1 => new LeasePolicy(Writes: true, ttl),
        _ => null,
    };

    /// <summary>The part that the policy adds to <see cref="PlanDigest.Request"/>.</summary>
    public ulong Digest => Writes ? PlanDigest.OfOption("leases", Encoding.ASCII.GetBytes($"{NewTtl?.Ticks}")) : 0;
}
