namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>A bad outcome of a scenario.</summary>
/// <param name="What">The outcome, without anything that varies between runs, such as "patroni lost its lock".</param>
/// <param name="IsOfOurClient">Whether it befell a client of Quorate, which must work with either server.</param>
internal sealed record Fault(string What, bool IsOfOurClient, string Evidence)
{
    public override string ToString() => $"{What}: {Evidence}";
}
