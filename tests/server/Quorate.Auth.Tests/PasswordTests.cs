using Google.Protobuf;
using Quorate.Auth.Errors;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class PasswordTests
{
    [Theory]
    [InlineData(false, "one", true, false)]
    [InlineData(false, "", true, false)]
    [InlineData(false, "one", false, true)]
    [InlineData(false, "", false, false)]
    [InlineData(true, "one", true, true)]
    [InlineData(true, "", true, true)]
    [InlineData(true, "", false, true)]
    public void Only_an_etcd_3_4_cluster_stores_a_hash_for_an_empty_password_or_a_passwordless_user(
        bool is34, string password, bool hadNone, bool hasHash)
    {
        AuthStore store = TestStore.Create();
        store.UserAdd(new AuthUserAddRequest
        {
            Name = "u",
            Password = "old",
            Options = new UserAddOptions { NoPassword = hadNone }
        });

        store.UserChangePassword(new AuthUserChangePasswordRequest { Name = "u", Password = password }, storesAny: is34);

        Assert.Equal(hasHash, !store.View.Users["u"].Password.IsEmpty);
    }

    /// <param name="stored">The decoded password hash that etcd 3.5.30 stores; null if etcd rejects the base64 text.</param>
    [Theory]
    [InlineData("QUJD", "ABC")]
    [InlineData("QR==", "A")]
    [InlineData("QUJ=", "AB")]
    [InlineData("Q\nQ=\r=\n", "A")]
    [InlineData("\n", "")]
    [InlineData("QUJD ", null)]
    [InlineData("QQ\t==", null)]
    [InlineData("QUJD    ", null)]
    [InlineData("QQ", null)]
    [InlineData("Q===", null)]
    [InlineData("QQ==QQ==", null)]
    [InlineData("QUJD====", null)]
    [InlineData("-_-_", null)]
    public void UserChangePassword_decodes_the_base64_of_HashedPassword_by_the_same_rules_as_etcd(string hashed, string? stored)
    {
        AuthStore store = TestStore.Create();
        store.UserAdd(new AuthUserAddRequest { Name = "u", HashedPassword = "b2xk" });

        Exception? error = Record.Exception(() =>
            store.UserChangePassword(new AuthUserChangePasswordRequest { Name = "u", HashedPassword = hashed }));

        Assert.Equal(stored is null, error is AuthException);
        Assert.Equal(stored ?? "old", store.View.Users["u"].Password.ToStringUtf8());
    }

    [Theory]
    [InlineData("old", 4, true)]
    [InlineData("new", 4, false)]
    [InlineData("old", 5, false)]
    public void A_hash_is_kept_if_the_password_and_the_cost_are_unchanged(string password, int oldCost, bool isKept)
    {
        AuthStore store = TestStore.Create();
        string old = ByteString.CopyFromUtf8(BCrypt.Net.BCrypt.HashPassword("old", oldCost)).ToBase64();
        store.UserAdd(new AuthUserAddRequest { Name = "u", HashedPassword = old });

        Assert.Equal(isKept, store.HashPassword("u", password) == old);
    }

    [Fact]
    public void A_malformed_hash_can_be_replaced()
    {
        AuthStore store = TestStore.Create();
        string malformed = ByteString.CopyFromUtf8("$2a$04$".PadRight(60, '!')).ToBase64();
        store.UserAdd(new AuthUserAddRequest { Name = "u", HashedPassword = malformed });

        Assert.True(BCrypt.Net.BCrypt.Verify("new", ByteString.FromBase64(store.HashPassword("u", "new")).ToStringUtf8()));
    }

    [Fact]
    public void The_auth_store_tolerates_invalid_base64_in_HashedPassword_if_the_cluster_has_etcd_3_4_members()
    {
        AuthStore store = TestStore.Create();

        store.UserAdd(new AuthUserAddRequest { Name = "u", HashedPassword = "%" }, storesAny: true);
        store.UserChangePassword(new AuthUserChangePasswordRequest { Name = "u", HashedPassword = "%" }, storesAny: true);

        Assert.Equal(3UL, store.Revision);
    }
}
