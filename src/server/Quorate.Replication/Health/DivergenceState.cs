using Quorate.Protocol;

namespace Quorate.Replication.Health;

/// <summary>What a member has found out by comparing its keys with those of its peers. Any thread may read it.</summary>
internal sealed class DivergenceState
{
    private readonly CancellationTokenSource _found = new();
    private volatile string? _reason;
    private volatile IReadOnlyList<string> _warnings = [];

    /// <summary>
    /// Why the member has stopped serving clients because its keys differ from those of a majority, and what the operator can do;
    /// null if it has not stopped for that reason.
    /// </summary>
    public string? Reason => _reason;

    /// <summary>Is cancelled when the member stops serving clients, after <see cref="Reason"/> is set.</summary>
    public CancellationToken Found => _found.Token;

    /// <summary>One sentence for each peer whose keys differ, while this member keeps serving.</summary>
    public IReadOnlyList<string> Warnings { get => _warnings; set => _warnings = value; }

    /// <summary>The error with which calls of clients are refused once <see cref="Reason"/> is set.</summary>
    public EtcdException Error => new(EtcdErrors.MemberDiverged.Code, $"{EtcdErrors.MemberDiverged.Message}: {_reason}");

    public void StopServing(string reason)
    {
        _reason = reason;
        _warnings = [];
        _found.Cancel();
    }

    /// <summary>
    /// Refuses a client's call if the member has stopped serving because its keys differ from those of a majority. The error's
    /// code lets clients try another member.
    /// </summary>
    public void ThrowIfFound()
    {
        if (_reason is not null)
        {
            throw Error;
        }
    }
}
