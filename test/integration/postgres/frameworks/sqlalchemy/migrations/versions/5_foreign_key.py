from alembic import op

revision = "r5"
down_revision = "r4"


def upgrade():
    op.create_foreign_key(None, "post", "author", ["author_id"], ["id"])


def downgrade():
    op.drop_constraint("post_author_id_fkey", "post")
