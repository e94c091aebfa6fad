using Xunit.v3;

namespace Quorate.Tests.Systems;

/// <summary>Marks tests that need something that Windows has and Wine lacks. .ci/windows leaves them out.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class NotUnderWineAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("NotOn", "Wine")];
}
