using Xunit.v3;

namespace Quorate.Tests.Systems;

/// <summary>Marks tests that cannot run on Windows. There, `dotnet test` leaves them out.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class NotOnWindowsAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("NotOn", "Windows")];
}
