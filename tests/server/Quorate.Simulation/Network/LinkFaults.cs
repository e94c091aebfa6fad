namespace Quorate.Simulation.Network;

/// <summary>
/// How likely the simulated network is to drop, duplicate or corrupt a message, and how long it delays messages.
/// </summary>
internal sealed record LinkFaults
{
    public static readonly LinkFaults None = new();

    public double Drop { get; init; }

    public double Duplicate { get; init; }

    /// <summary>The probability that a message is delayed for a long time, perhaps until a later Raft term.</summary>
    public double HoldUp { get; init; }

    /// <summary>
    /// The probability that a message is corrupted. This breaks the connection and briefly drops further messages.
    /// </summary>
    public double Garbage { get; init; }

    /// <summary>
    /// The lower bound of each message's random delay. With a wide range of delays, messages overtake each other.
    /// </summary>
    public TimeSpan MinDelay { get; init; } = TimeSpan.FromMilliseconds(1);

    public TimeSpan MaxDelay { get; init; } = TimeSpan.FromMilliseconds(2);

    public TimeSpan LongDelay { get; init; } = TimeSpan.FromSeconds(20);
}
