namespace Quorate.Raft.Tests.Network;

/// <summary>A random number generator that returns a fixed value, so that a test can choose the election timeouts.</summary>
internal sealed class FixedRandom : Random
{
    public int Value { get; set; }

    public override int Next(int maxValue) => Math.Min(Value, maxValue - 1);
}
