namespace Quorate.Replication.Health;

/// <summary>Whether a member compares its keys with those of Go members, and what follows (<c>--divergence-check</c>).</summary>
internal enum DivergenceMode
{
    /// <summary>The member stops serving clients if it differs from a majority, and warns of any other difference.</summary>
    Stop,

    /// <summary>The member only warns.</summary>
    Warn,

    Off,
}
