namespace Quorate.Client;

/// <summary>Transactions of more than one step (software transactional memory).</summary>
public partial class EtcdClient
{
    /// <summary>
    /// Runs a function that reads and writes keys in one transaction. If another client changes a key between the function's read
    /// of it and the commit, nothing is written, and the function runs again. <see cref="Isolation"/> says exactly which changes
    /// count at each level.
    /// </summary>
    /// <param name="work">The function. It may run several times, so it should have no other effects.</param>
    /// <returns>The result of the last run.</returns>
    /// <exception cref="EtcdConditionException">A condition of <see cref="EtcdWork.Require"/> was false.</exception>
    public virtual async Task<T> TransactAsync<T>(Func<EtcdWork, Task<T>> work,
        Isolation isolation = Isolation.SerializableSnapshot,
        CancellationToken cancellation = default)
    {
        TransactionResult? conflict = null;
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            var attempt = new EtcdWork(this, isolation, conflict);
            try
            {
                T result = await work(attempt).ConfigureAwait(false);
                conflict = await attempt.CommitAsync(cancellation).ConfigureAwait(false);
                if (conflict.Succeeded)
                {
                    return result;
                }

                conflict = conflict.Results.Count > 0 ? conflict : null;
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted)
            {
                // The revision of the first read was compacted during the attempt. The next attempt starts with a new revision.
                conflict = null;
            }
        }
    }

    /// <inheritdoc cref="TransactAsync{T}(Func{EtcdWork, Task{T}}, Isolation, CancellationToken)"/>
    public virtual Task TransactAsync(Func<EtcdWork, Task> work, Isolation isolation = Isolation.SerializableSnapshot,
        CancellationToken cancellation = default) => TransactAsync(async attempt =>
        {
            await work(attempt).ConfigureAwait(false);
            return true;
        }, isolation, cancellation);
}
