using System.Reflection;
using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Auth.Tests;

/// <summary>The checks are found by reflection, so a new one is tested without a change here.</summary>
public sealed class ExternalCallerTests
{
    private static readonly AuthInfo s_root = new("root", ulong.MaxValue);
    private static readonly AuthInfo s_nameless = new("", 0) { IsExternal = true };

    private static readonly MethodInfo[] s_checks =
    [
        .. typeof(AuthStore).GetMethods(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
            .Where(method => !method.IsPrivate && method.Name != nameof(AuthStore.Renew)
                && method.GetParameters().Any(parameter => parameter.ParameterType == typeof(AuthInfo))),
    ];

    private static readonly object[] s_arguments =
    [
        ByteString.CopyFromUtf8("k"), new KeyRange([1], []), new TxnRequest(), new DeleteRangeRequest(), new List<byte[]>(), true,
        new InternalRaftRequest { AuthUserGet = new() }, (Func<long, IReadOnlyList<byte[]>>)(_ => []),
    ];

    private readonly AuthStore _auth = TestStore.Create();

    public ExternalCallerTests()
    {
        _auth.UserAdd(new() { Name = "root", Options = new() { NoPassword = true } });
        _auth.UserGrantRole(new() { User = "root", Role = "root" });
    }

    public static TheoryData<string> Checks => [.. s_checks.Select(method => method.Name)];

    [Theory]
    [MemberData(nameof(Checks))]
    public void While_authentication_is_off_a_check_refuses_only_external_callers(string check)
    {
        Assert.Null(ErrorOf(check, null));
        Assert.Null(ErrorOf(check, s_root));
        Assert.Equal(ExternalCallerRefusal.Error.Message, ErrorOf(check, s_root with { IsExternal = true }));
        Assert.Equal(ExternalCallerRefusal.Error.Message, ErrorOf(check, s_nameless));
    }

    [Theory]
    [MemberData(nameof(Checks))]
    public void While_authentication_is_on_a_check_treats_external_callers_like_others(string check)
    {
        _auth.Enable();

        Assert.Null(ErrorOf(check, s_root with { IsExternal = true }));
        Assert.Equal(ErrorOf(check, null), ErrorOf(check, s_nameless));
    }

    [Fact]
    public void A_renewed_caller_stays_external() =>
        Assert.True(_auth.Renew(_auth.View.Identify("root") with { IsExternal = true })!.IsExternal);

    private string? ErrorOf(string check, AuthInfo? caller)
    {
        // Reflection cannot pass a span.
        if (check == nameof(AuthStore.CheckAdmin))
        {
            return Record.Exception(() => _auth.CheckAdmin(caller, "root"))?.Message;
        }

        MethodInfo method = s_checks.Single(each => each.Name == check);
        object?[] arguments = [.. method.GetParameters().Select(parameter => parameter.ParameterType == typeof(AuthInfo)
            ? caller : s_arguments.First(parameter.ParameterType.IsInstanceOfType))];
        return Record.Exception(() => method.Invoke(_auth, BindingFlags.DoNotWrapExceptions, null, arguments, null))?.Message;
    }
}
