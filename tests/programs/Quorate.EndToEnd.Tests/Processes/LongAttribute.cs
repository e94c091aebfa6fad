using Xunit.v3;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// Marks tests that start many processes, put them under load or wait for real timeouts. They run only if QUORATE_BIN names a
/// folder with native executables, as in .ci/run, because a non-native build spends a second or more on JIT compilation at each
/// start.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
public sealed class LongAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Duration", "Long")];
}
