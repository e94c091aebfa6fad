namespace Quorate.Client.Leasing;

/// <summary>A test's clock that jumps from one renewal of a lease to the next.</summary>
internal interface IJumpingClock
{
    /// <summary>
    /// Postpones jumps until the result is disposed. A session needs this while it opens, because its lease's time is already
    /// running, but no <see cref="LeaseKeeper"/> knows the lease yet.
    /// </summary>
    IDisposable Hold();
}
