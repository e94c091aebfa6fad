namespace Quorate.Raft.Tests.Network;

/// <summary>Returns a fixed value, so that a script can choose the election timeouts.</summary>
public sealed class FixedRandom : Random
{
    public int Value { get; set; }

    public override int Next(int maxValue) => Math.Min(Value, maxValue - 1);
}
