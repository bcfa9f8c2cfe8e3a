from alembic import op

revision = "r3"
down_revision = "r2"


def upgrade():
    op.alter_column("writer", "full_name", new_column_name="name")
    op.rename_table("writer", "author")


def downgrade():
    op.rename_table("author", "writer")
    op.alter_column("writer", "name", new_column_name="full_name")
