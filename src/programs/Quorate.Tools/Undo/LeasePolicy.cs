using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Tools.Undo;

/// <summary>What a plan does with keys whose own lease cannot be used.</summary>
/// <param name="NewTtl">The TTL of one new lease for these keys; null if they get none.</param>
internal readonly record struct LeasePolicy(bool Writes, TimeSpan? NewTtl)
{
    public static Flag<LeasePolicy> Declare(string name, string help) =>
        Flag.Text(name, "skip", help).Suggest("skip", "permanent").Select(text => text switch
        {
            "skip" or "permanent" => new LeasePolicy(Writes: text != "skip", null),
            _ when Durations.TryParse(text, out TimeSpan ttl) && ttl.TotalSeconds >= 1 => new LeasePolicy(Writes: true, ttl),
            _ => throw CommandException.BadArguments(
                $"--{name} must be skip, permanent or a time of at least 1s, not {GoText.Quote(text)}"),
        });
}
