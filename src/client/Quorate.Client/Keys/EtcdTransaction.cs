using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// A transaction with conditions. If all of them are true, one list of operations is done, otherwise another one. All operations
/// happen at the same revision. A transaction is immutable: each method returns a new one. Example:
/// <c>new EtcdTransaction().If(Condition.IsMissing("k")).Then(Operation.Put("k", "v")).Else(Operation.Get("k"))</c>
/// </summary>
public sealed record EtcdTransaction
{
    public IReadOnlyList<Condition> Conditions { get; private init; } = [];

    public IReadOnlyList<Operation> ThenSteps { get; private init; } = [];

    public IReadOnlyList<Operation> ElseSteps { get; private init; } = [];

    internal bool IsRead => ThenSteps.Concat(ElseSteps).All(step => step.IsRead);

    /// <summary>Adds conditions.</summary>
    public EtcdTransaction If(params ReadOnlySpan<Condition> conditions) =>
        this with { Conditions = [.. Conditions, .. conditions] };

    /// <summary>Adds operations that are done if all conditions are true.</summary>
    public EtcdTransaction Then(params ReadOnlySpan<Operation> steps) => this with { ThenSteps = [.. ThenSteps, .. steps] };

    /// <summary>Adds operations that are done if a condition is false.</summary>
    public EtcdTransaction Else(params ReadOnlySpan<Operation> steps) => this with { ElseSteps = [.. ElseSteps, .. steps] };

    /// <summary>Two transactions are equal if they have equal conditions and operations in the same order.</summary>
    public bool Equals(EtcdTransaction? other) => other is not null && Conditions.SequenceEqual(other.Conditions)
        && ThenSteps.SequenceEqual(other.ThenSteps) && ElseSteps.SequenceEqual(other.ElseSteps);

    public override int GetHashCode() =>
        Conditions.Concat<object>(ThenSteps).Concat(ElseSteps).Aggregate(0, HashCode.Combine);

    /// <summary>Returns text such as "if (Create(k) Equal 0) then (put k) else (get k)". It omits values.</summary>
    public override string ToString() =>
        $"if ({string.Join(", ", Conditions)}) then ({string.Join(", ", ThenSteps)}) else ({string.Join(", ", ElseSteps)})";

    internal TxnRequest ToRequest()
    {
        var request = new TxnRequest();
        request.Compare.AddRange(Conditions.Select(condition => condition.Wire));
        request.Success.AddRange(ThenSteps.Select(step => step.Wire));
        request.Failure.AddRange(ElseSteps.Select(step => step.Wire));
        return request;
    }
}
