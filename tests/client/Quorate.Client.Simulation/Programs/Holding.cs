namespace Quorate.Client.Simulation.Programs;

/// <summary>A lock or an election leadership that a simulated client has acquired and not yet released.</summary>
/// <param name="Revision">The creation revision of the holder's key.</param>
/// <param name="Lost">Cancelled when the holder has lost the lock or the leadership.</param>
/// <param name="Share">
/// The fraction of the lock that the holder occupies: 1 for an exclusive lock, less for a semaphore or a read lock.
/// </param>
internal sealed record Holding(string Holder, string Name, string Key, long Revision, CancellationToken Lost, double Share = 1)
{
    public bool IsTold => Lost.IsCancellationRequested;

    public override string ToString() => $"{Holder} with {Key}@{Revision}";
}
