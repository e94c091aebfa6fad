using Xunit.v3;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Marks tests that need Go etcd, root or other programs. `dotnet test` leaves them out, and .ci/interop runs them. A single row
/// of a theory is marked with <c>Traits = [Needs.Key, Needs.Interop]</c>.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class InteropAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new(Needs.Key, Needs.Interop)];
}
