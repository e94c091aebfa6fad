using Xunit.v3;

namespace Quorate.Tests.Systems;

/// <summary>Marks tests that need something that only Linux has. On other systems, `dotnet test` leaves them out.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LinuxOnlyAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("NotOn", "Windows"), new("NotOn", "macOS")];
}
