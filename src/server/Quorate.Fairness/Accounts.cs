using System.Collections.Concurrent;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Fairness;

/// <summary>The accounts of a server's callers. It is thread-safe.</summary>
internal sealed class Accounts(FairScheduler scheduler, MemoryBudget budget)
{
    /// <summary>
    /// Each time this many names have been added, the table is cleared, which bounds its memory. Running calls keep the accounts
    /// that they have.
    /// </summary>
    private const int MaxNames = 10_000;

    private readonly ConcurrentDictionary<string, Account> _named = new(StringComparer.Ordinal);
    private int _names;

    /// <param name="memoryLimit">The size of the memory budget in bytes; null for its default.</param>
    public Accounts(long? memoryLimit = null)
        : this(FairScheduler.Shared, new MemoryBudget(() => memoryLimit ?? MemoryBudget.DefaultLimit, TimeProvider.System))
    {
    }

    public MemoryBudget Budget => budget;

    /// <inheritdoc cref="Account.Supervisor"/>
    public Supervisor Supervisor { get; init; } = Supervisor.Default;

    /// <summary>Creates an account that has no name, for a connection or for the server's own work.</summary>
    public Account Create() => new(scheduler, budget) { Supervisor = Supervisor };

    /// <summary>
    /// Returns the account of a user or a certificate. The name must have been authenticated, or a client could use up the share
    /// of another.
    /// </summary>
    public Account Of(string name)
    {
        if (_named.TryGetValue(name, out Account? account))
        {
            return account;
        }

        if (Interlocked.Increment(ref _names) % MaxNames == 0)
        {
            _named.Clear();
        }

        return _named.GetOrAdd(name, Create());
    }
}
